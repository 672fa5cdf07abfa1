//! Installs jemalloc if the `jemalloc` feature is enabled.
//!
//! libp2p-kad reserves 256 buckets of 8 KB per node, and writes to few of them. With jemalloc, the untouched buckets
//! take no physical memory. The allocator is set here, and not in `main.rs`, so that benchmarks and tests use it too.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Makes jemalloc return freed pages at once and take fresh ones from the system. With recycled pages, each new node
/// would cost all two megabytes of its buckets.
///
/// jemalloc reads this symbol as a C string when it starts. Unlike an environment variable in `.cargo/config.toml`, it
/// takes effect however kadscope is installed.
#[expect(unsafe_code, reason = "jemalloc declares this name as a weak symbol for programs to override")]
#[unsafe(export_name = "_rjem_malloc_conf")]
static MALLOC_CONF: &[u8; 34] = b"dirty_decay_ms:0,muzzy_decay_ms:0\0";
