//! Commands, their results and their files.

mod classic;
mod command_results;
mod files;
mod ids;
mod replay;
mod writes;
