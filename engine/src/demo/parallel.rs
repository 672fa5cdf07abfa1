//! Spreads a computation over all cores.

use std::{num::NonZero, ops::Range, thread};

/// Splits `range` into one chunk per core, calls `compute` on the chunks in parallel, and concatenates the results.
pub(super) fn map_in_parallel<T: Send>(range: Range<usize>, compute: impl Fn(Range<usize>) -> Vec<T> + Sync) -> Vec<T> {
    let core_count = thread::available_parallelism().map_or(1, NonZero::get);
    let chunk_size = range.len().div_ceil(core_count).max(1);
    let compute = &compute;

    thread::scope(|scope| {
        let mut threads = Vec::new();
        for start in range.clone().step_by(chunk_size) {
            let end = range.end.min(start + chunk_size);
            threads.push(scope.spawn(move || compute(start..end)));
        }
        threads.into_iter().flat_map(|thread| thread.join().expect("keys are derived without a panic")).collect()
    })
}
