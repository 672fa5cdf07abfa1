//! Checks whether the machine or container has enough memory for more demo nodes.

use std::{fs, path::Path};

use crate::format::pluralize;

/// With jemalloc, the buckets that libp2p-kad reserves but never writes to take no physical memory.
const USES_JEMALLOC: bool = cfg!(all(feature = "jemalloc", not(target_env = "msvc")));

/// The memory that a node's reserved buckets take. The system allocator touches one page of each.
const RESERVED_BUCKET_BYTES: u64 = if USES_JEMALLOC { 0 } else { 1_050_000 };
/// The memory of a process, without its nodes.
const BASE_PROCESS_BYTES: u64 = 30_000_000;
/// The number of sleeping nodes that a few lookups wake.
const NODES_WOKEN_BY_LOOKUPS: u64 = 500;

/// The advice that ends an error message if jemalloc is available but not enabled.
const JEMALLOC_HINT: &str = if USES_JEMALLOC || cfg!(target_env = "msvc") {
    ""
} else {
    ". Building kadscope with `--features jemalloc` cuts memory per node to a quarter"
};

/// How a node starts, which determines the resources that it needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Footprint {
    /// The node joins by bootstrapping, which connects it to much of the network at once.
    Joining,
    /// The node starts with a full routing table.
    Settled,
    Asleep,
}

impl Footprint {
    /// Returns the estimated peak memory of one node.
    fn bytes(self) -> u64 {
        match self {
            // `cargo bench --bench demo` measures 0.3 MB at rest, and nearly 5 MB while a node joins.
            Self::Joining => 5_000_000 + RESERVED_BUCKET_BYTES,
            // This includes the connections of a few queries.
            Self::Settled => 350_000 + RESERVED_BUCKET_BYTES,
            Self::Asleep => 1_000,
        }
    }
}

/// Where a version of Linux control groups reports memory.
struct CgroupLayout {
    /// The directory of the root group, relative to the root of the file system.
    mount_point: &'static str,
    limit_file: &'static str,
    usage_file: &'static str,
    /// The field of `memory.stat` with the part of the usage that is reclaimable cache.
    cache_field: &'static str,
}

impl CgroupLayout {
    const V1: Self = Self {
        mount_point: "sys/fs/cgroup/memory",
        limit_file: "memory.limit_in_bytes",
        usage_file: "memory.usage_in_bytes",
        cache_field: "total_inactive_file",
    };
    const V2: Self = Self {
        mount_point: "sys/fs/cgroup",
        limit_file: "memory.max",
        usage_file: "memory.current",
        cache_field: "inactive_file",
    };

    /// Returns the bytes left below the limit of one group, or `None` if it has no limit.
    fn headroom(&self, group_dir: &Path) -> Option<u64> {
        let read = |file| fs::read_to_string(group_dir.join(file)).ok();

        // A group without a limit reports `max`, which fails to parse.
        let limit: u64 = read(self.limit_file)?.trim().parse().ok()?;
        let usage: u64 = read(self.usage_file)?.trim().parse().ok()?;
        let cache = read("memory.stat").and_then(|stat| parse_field(&stat, self.cache_field)).unwrap_or(0);
        Some(limit.saturating_sub(usage.saturating_sub(cache)))
    }
}

/// Checks that `count` more nodes fit into the available memory, and that `count` does not exceed `max_count`.
pub(super) fn check_available(count: usize, footprint: Footprint, max_count: usize) -> Result<(), String> {
    check_against_limits(count, footprint, max_count, available_memory(Path::new("/")))
}

/// Returns how many networks of this size fit into memory, if each runs in its own process and makes a few lookups.
pub fn max_parallel_networks(node_count: usize, all_nodes_run: bool) -> usize {
    let node_count = node_count as u64;
    let node_bytes = if all_nodes_run {
        node_count * Footprint::Joining.bytes()
    } else {
        node_count * Footprint::Asleep.bytes() + node_count.min(NODES_WOKEN_BY_LOOKUPS) * Footprint::Settled.bytes()
    };
    count_fitting(available_memory(Path::new("/")), BASE_PROCESS_BYTES + node_bytes)
}

/// Returns how many items fit into the available memory. There is no limit if that amount is unknown.
fn count_fitting(available_bytes: Option<u64>, bytes_per_item: u64) -> usize {
    available_bytes.and_then(|bytes| usize::try_from(bytes / bytes_per_item).ok()).unwrap_or(usize::MAX)
}

fn check_against_limits(
    count: usize,
    footprint: Footprint,
    max_count: usize,
    available_bytes: Option<u64>,
) -> Result<(), String> {
    let fitting_count = count_fitting(available_bytes, footprint.bytes());
    if count > fitting_count {
        return Err(format_memory_error(count, footprint, max_count.min(fitting_count), available_bytes));
    }
    if count > max_count {
        return Err(match max_count {
            0 => "this demo network has no room for more nodes".to_owned(),
            _ => format!("this demo network has room for only {}", pluralize(max_count, "more node")),
        });
    }
    Ok(())
}

fn format_memory_error(
    count: usize,
    footprint: Footprint,
    allowed_count: usize,
    available_bytes: Option<u64>,
) -> String {
    let nodes = pluralize(count, "more node");
    let needed = format_bytes(footprint.bytes().saturating_mul(count as u64));
    let when = if footprint == Footprint::Joining { " while their connections are open" } else { "" };
    let free = available_bytes.map_or_default(|bytes| format!(", but only {} is free", format_bytes(bytes)));
    let advice = match allowed_count {
        0 => "No nodes can be started right now".to_owned(),
        _ => format!("You can start at most {allowed_count} right now"),
    };
    format!("not enough memory: {nodes} would need about {needed}{when}{free}. {advice}{JEMALLOC_HINT}")
}

fn format_bytes(bytes: u64) -> String {
    match bytes / 1_000_000 {
        megabytes @ 0..1_000 => format!("{megabytes} MB"),
        megabytes => format!("{} GB", megabytes / 1_000),
    }
}

/// Returns the bytes that are available without swapping, according to the Linux files below `root`.
///
/// Returns `None` on systems that lack these files.
fn available_memory(root: &Path) -> Option<u64> {
    let meminfo = fs::read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let system_bytes = parse_field(&meminfo, "MemAvailable:").map(|kilobytes| kilobytes * 1024);

    let cgroups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let cgroup_bytes = cgroups.lines().filter_map(|line| cgroup_headroom(root, line));
    cgroup_bytes.chain(system_bytes).min()
}

/// Returns the bytes that a control group and its ancestors still allow this process to use.
///
/// `line` has the form `ID:CONTROLLERS:PATH`, with no controllers in version 2. Inside a container, the path may be
/// that of the host, in which case the container's own group is the root group.
fn cgroup_headroom(root: &Path, line: &str) -> Option<u64> {
    let (_id, rest) = line.split_once(':')?;
    let (controllers, path) = rest.split_once(':')?;
    let layout = if controllers.is_empty() {
        CgroupLayout::V2
    } else if controllers.split(',').any(|controller| controller == "memory") {
        CgroupLayout::V1
    } else {
        return None;
    };

    let mount_point = root.join(layout.mount_point);
    let group_dir = mount_point.join(path.trim_start_matches('/'));
    group_dir.ancestors().take_while(|dir| dir.starts_with(&mount_point)).filter_map(|dir| layout.headroom(dir)).min()
}

/// Returns the number that follows `name` at the start of a line.
fn parse_field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        if words.next()? != name {
            return None;
        }
        words.next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_reports_needed_and_free_memory() {
        let memory_for = |node_count: u64| node_count * Footprint::Joining.bytes();
        let check_joining = |count, max_count, fitting_count| {
            check_against_limits(count, Footprint::Joining, max_count, Some(memory_for(fitting_count)))
        };
        let refusal = |count, fitting_count| {
            let needed = format_bytes(memory_for(count));
            let free = format_bytes(memory_for(fitting_count));
            Err(format!(
                "not enough memory: {count} more nodes would need about {needed} while their connections are open, but \
                 only {free} is free. You can start at most {fitting_count} right now{JEMALLOC_HINT}"
            ))
        };

        assert_eq!(check_joining(100, 5_000, 1_600), Ok(()));
        assert_eq!(check_joining(1_000_000, 9_800, 1_600), refusal(1_000_000, 1_600));
        assert_eq!(check_joining(200, 9_800, 20), refusal(200, 20));
        assert_eq!(
            check_against_limits(1, Footprint::Joining, 0, None),
            Err("this demo network has no room for more nodes".to_owned())
        );
        assert_eq!(check_against_limits(20, Footprint::Settled, 9_800, Some(memory_for(20))), Ok(()));
    }

    /// Returns the available memory of a fake Linux system with 8,000 kB available and these additional files.
    fn available_memory_with(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().expect("a temporary directory");
        let meminfo = ("proc/meminfo", "MemTotal: 9000 kB\nMemAvailable:    8000 kB\n");
        for (path, contents) in std::iter::once(&meminfo).chain(files) {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("the path has a parent")).expect("the directory is created");
            fs::write(path, contents).expect("the file is written");
        }
        available_memory(root.path())
    }

    #[test]
    fn system_memory_applies_without_cgroups() {
        assert_eq!(available_memory_with(&[]), Some(8_192_000));
    }

    #[test]
    fn cgroup_v2_limit_of_parent_applies_and_cache_counts_as_free() {
        let files = [
            ("proc/self/cgroup", "0::/user/app\n"),
            ("sys/fs/cgroup/user/memory.max", "5000000\n"),
            ("sys/fs/cgroup/user/memory.current", "3000000\n"),
            ("sys/fs/cgroup/user/memory.stat", "anon 1000000\ninactive_file 2000000\n"),
            ("sys/fs/cgroup/user/app/memory.max", "max\n"),
            ("sys/fs/cgroup/user/app/memory.current", "3000000\n"),
        ];
        assert_eq!(available_memory_with(&files), Some(4_000_000));
    }

    #[test]
    fn cgroup_v1_limit_applies_in_container_with_host_path() {
        let files = [
            ("proc/self/cgroup", "5:cpu:/docker/1\n4:hugetlb,memory:/docker/1\n0::/docker/1\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "2000000\n"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "500000\n"),
        ];
        assert_eq!(available_memory_with(&files), Some(1_500_000));
    }
}
