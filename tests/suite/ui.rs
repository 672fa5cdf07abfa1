//! Tests of the explorer: its screens, its event loop, and the program in a real terminal.

mod event_loop;
mod pty;
mod random_events;
mod screens;
