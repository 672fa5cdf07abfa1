//! Asks the operating system for a name that hickory does not resolve in time.
//!
//! hickory believes the fastest name server, while the system keeps their order, and has further sources such as mDNS.

use std::{
    net::{IpAddr, ToSocketAddrs as _},
    thread,
    time::Duration,
};

use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};

/// A lookup cannot be canceled, and peers can supply names, so only a few may run at once.
static THREADS: Semaphore = Semaphore::const_new(4);

/// Returns the addresses of `name`, which are none if the lookup fails.
pub(super) async fn look_up(name: String, limit: Duration) -> Vec<IpAddr> {
    timeout(limit, look_up_on_thread(name)).await.ok().flatten().unwrap_or_default()
}

/// The thread is detached, because a runtime would wait for `spawn_blocking` at exit.
async fn look_up_on_thread(name: String) -> Option<Vec<IpAddr>> {
    let permit = THREADS.acquire().await.ok()?;
    let (result_tx, result_rx) = oneshot::channel();
    let resolve = move || {
        // The receiver may have timed out.
        let _ = result_tx.send((name, 0).to_socket_addrs());
        drop(permit);
    };
    thread::Builder::new().name("resolver".to_owned()).spawn(resolve).ok()?;
    let addresses = result_rx.await.ok()?.ok()?;
    Some(addresses.map(|address| address.ip()).collect())
}
