//! Checks of the repository itself: the manual, the test helpers, and the structure of the code.

mod docs;
mod harness;
mod previous_release;
mod tidy;
