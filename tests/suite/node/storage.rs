//! Records survive restarts, departures and time.

mod churn;
mod crashes;
mod data_dir;
mod faults;
mod providers;
mod restarts;
mod unsent;
pub(super) mod upkeep;
