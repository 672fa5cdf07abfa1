//! The tour, lessons, lectures and scripts.

mod captions;
mod experiments;
mod lectures;
mod lessons;
mod playback;
mod review;
mod scripts;
mod tour;
