//! Checks of the repository itself: the manual, and the structure of the code.

mod docs;
mod tidy;
mod ui_boundary;
