//! Keeps the certificate of a long-running node up to date, and reminds the operator to renew it.

use std::time::{Duration, Instant};

use crate::{certificate::CertificateFiles, stderr};
use kadscope_engine::event::Warning;

/// How often the same warning about an expiring certificate is repeated.
const REMINDER_INTERVAL: Duration = Duration::from_hours(24);

pub(super) struct CertificateMonitor {
    files: CertificateFiles,
    last_warning: Option<Warning>,
    last_warned_at: Instant,
}

impl CertificateMonitor {
    pub(super) fn new(files: CertificateFiles) -> Self {
        // The node emits the first warning itself, when it starts.
        let last_warning = files.expiry_warning();
        Self { files, last_warning, last_warned_at: Instant::now() }
    }

    /// Reads the certificate files again, and logs the result.
    pub(super) fn reload(&mut self) {
        if self.files.is_empty() {
            return;
        }
        match self.files.reload() {
            Ok(()) => stderr::log("✓", "reloaded the certificates"),
            Err(message) => {
                stderr::print_message(&format!("cannot reload {message}; still using the previous certificates"));
            }
        }
    }

    /// Returns the warning about the certificate's expiry if it is new, or if a reminder is due.
    pub(super) fn due_warning(&mut self) -> Option<Warning> {
        let warning = self.files.expiry_warning()?;
        if self.last_warning.as_ref() == Some(&warning) && self.last_warned_at.elapsed() < REMINDER_INTERVAL {
            return None;
        }
        self.last_warning = Some(warning.clone());
        self.last_warned_at = Instant::now();
        Some(warning)
    }
}
