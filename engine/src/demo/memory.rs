//! The memory of demo nodes: the allocator that keeps them small, and whether this machine, or the container, has enough
//! for more nodes.

use std::{fs, path::Path};

use crate::dht::times;

/// kad reserves 256 buckets of 8 KB per node, and writes to few of them. jemalloc leaves the others to the system.
#[cfg(all(feature = "jemalloc", not(target_env = "msvc")))]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Bytes that the reserved buckets take: the system's allocator writes to one page of each.
const RESERVED: u64 = if cfg!(all(feature = "jemalloc", not(target_env = "msvc"))) { 0 } else { 1_050_000 };
/// Bytes per node that joins by bootstrap. It opens connections to a good part of the network, many at a time (`cargo
/// bench --bench demo`: 0.3 MB at rest, nearly five while it joins).
pub(super) const JOINING: u64 = 5_000_000 + RESERVED;
/// Bytes per node that starts with its routing table, including the connections of a few queries.
pub(super) const SETTLED: u64 = 350_000 + RESERVED;
/// Bytes per node that sleeps.
pub(super) const ASLEEP: u64 = 1_000;

/// How to have smaller nodes.
const SMALLER: &str = if RESERVED == 0 || cfg!(target_env = "msvc") {
    ""
} else {
    ". Nodes take a quarter of that if kadscope is built with `--features jemalloc`"
};

/// Where a control group reports its memory, in versions 2 and 1: the folder of the groups, the limit, the usage, and
/// the part of the usage that is only cached.
const GROUPS: [[&str; 4]; 2] = [
    ["sys/fs/cgroup", "memory.max", "memory.current", "inactive_file"],
    ["sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"],
];

/// Refuses `count` nodes of `each` bytes if there is not enough free memory, or no `room` for that many.
pub(super) fn allows(count: usize, each: u64, room: usize) -> Result<(), String> {
    decide(count, each, room, free(Path::new("/")))
}

/// Returns for how many networks of this size there is memory, each in a process that makes a few lookups.
pub fn room_for_networks(nodes: usize, do_all_run: bool) -> usize {
    /// Bytes of a process, and the nodes that its lookups start.
    const PROCESS: u64 = 30_000_000;
    const STARTED: u64 = 500;
    let nodes = nodes as u64;
    let each = PROCESS + if do_all_run { nodes * JOINING } else { nodes * ASLEEP + nodes.min(STARTED) * SETTLED };
    free(Path::new("/")).and_then(|free| usize::try_from(free / each).ok()).unwrap_or(usize::MAX)
}

fn decide(count: usize, each: u64, room: usize, free: Option<u64>) -> Result<(), String> {
    let needed = each.saturating_mul(count as u64);
    let fits = free.map_or(usize::MAX, |free| usize::try_from(free / each).unwrap_or(usize::MAX));
    let most = room.min(fits);
    if count <= most {
        return Ok(());
    }
    if room < fits && count <= fits {
        return Err(match room {
            0 => "this demo network has no room for more nodes".to_owned(),
            _ => format!("this demo network has room for only {}", times(room, "more node")),
        });
    }
    let then = if each == JOINING { " while their connections are open" } else { "" };
    let free = free.map_or_else(String::new, |free| format!(", and {} is free", bytes(free)));
    let start = if most == 0 { "None can start now".to_owned() } else { format!("At most {most} can start now") };
    let (nodes, needed) = (times(count, "more node"), bytes(needed));
    Err(format!("not enough memory: {nodes} would need about {needed}{then}{free}. {start}{SMALLER}"))
}

fn bytes(count: u64) -> String {
    match count / 1_000_000 {
        megabytes @ 0..1_000 => format!("{megabytes} MB"),
        megabytes => format!("{} GB", megabytes / 1_000),
    }
}

/// Returns the bytes available without swapping; none if the system does not report them below `root`, as Linux does.
fn free(root: &Path) -> Option<u64> {
    let here = fs::read_to_string(root.join("proc/meminfo")).ok().and_then(|text| number(&text, "MemAvailable:"));
    let groups = fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    here.map(|kilobytes| kilobytes * 1024).into_iter().chain(groups.lines().filter_map(|line| left(root, line))).min()
}

/// Returns the bytes that a control group and its parents leave to this process. A line reads `ID:CONTROLLERS:PATH`,
/// without controllers in version 2. In a container the path may be the host's, and the container's own group is at the
/// top.
fn left(root: &Path, line: &str) -> Option<u64> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    let [folder, limit, used, cached] = match controllers {
        "" => GROUPS[0],
        some if some.split(',').any(|name| name == "memory") => GROUPS[1],
        _ => return None,
    };
    let top = root.join(folder);
    let group = top.join(path.trim_start_matches('/'));
    let left = |group: &Path| {
        let read = |file| fs::read_to_string(group.join(file)).ok();
        let limit: u64 = read(limit)?.trim().parse().ok()?; // `max` means no limit
        let used: u64 = read(used)?.trim().parse().ok()?;
        let cached = read("memory.stat").and_then(|text| number(&text, cached)).unwrap_or(0);
        Some(limit.saturating_sub(used.saturating_sub(cached)))
    };
    group.ancestors().take_while(|group| group.starts_with(&top)).filter_map(left).min()
}

/// Returns the number in the line that starts with `name`.
fn number(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next() == Some(name)).then(|| words.next()?.parse().ok())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_reports_needed_and_free_memory() {
        let free = Some(1_600 * JOINING);
        assert_eq!(decide(100, JOINING, 5_000, free), Ok(()));
        let refused = |count, most, needed: String, free: String| {
            Err(format!(
                "not enough memory: {count} more nodes would need about {needed} while their connections are open, and \
                 {free} is free. At most {most} can start now{SMALLER}"
            ))
        };
        let size = |nodes: u64| bytes(nodes * JOINING);
        assert_eq!(decide(1_000_000, JOINING, 9_800, free), refused(1_000_000, 1_600, size(1_000_000), size(1_600)));
        let free = Some(20 * JOINING);
        assert_eq!(decide(200, JOINING, 9_800, free), refused(200, 20, size(200), size(20)));
        assert_eq!(decide(1, JOINING, 0, None), Err("this demo network has no room for more nodes".to_owned()));
        assert_eq!(decide(20, SETTLED, 9_800, free), Ok(()));
    }

    /// Creates the files in which Linux reports its memory.
    fn system(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().expect("a folder");
        for (path, text) in [&[("proc/meminfo", "MemTotal: 9000 kB\nMemAvailable:    8000 kB\n")], files].concat() {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("it is in the folder")).expect("a folder");
            fs::write(path, text).expect("can be written");
        }
        root
    }

    #[test]
    fn smallest_free_memory_counts() {
        assert_eq!(free(system(&[]).path()), Some(8_192_000), "without control groups");
        let nested = [
            ("proc/self/cgroup", "0::/user/app\n"),
            ("sys/fs/cgroup/user/memory.max", "5000000\n"),
            ("sys/fs/cgroup/user/memory.current", "3000000\n"),
            ("sys/fs/cgroup/user/memory.stat", "anon 1000000\ninactive_file 2000000\n"),
            ("sys/fs/cgroup/user/app/memory.max", "max\n"),
            ("sys/fs/cgroup/user/app/memory.current", "3000000\n"),
        ];
        assert_eq!(
            free(system(&nested).path()),
            Some(4_000_000),
            "version 2, limited above, what is cached counts as free"
        );
        let container = [
            ("proc/self/cgroup", "5:cpu:/docker/1\n4:hugetlb,memory:/docker/1\n0::/docker/1\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "2000000\n"),
            ("sys/fs/cgroup/memory/memory.usage_in_bytes", "500000\n"),
        ];
        assert_eq!(free(system(&container).path()), Some(1_500_000), "version 1, the path is the host's");
    }
}
