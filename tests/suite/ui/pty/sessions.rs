//! Commands, their results and their files.

mod classic;
mod command_results;
mod files;
mod ids;
mod place;
mod replay;
mod wording;
mod writes;
