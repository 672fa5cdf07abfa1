//! A helper program that forwards TCP connections from its own address, like a NAT router.

use std::{
    io::{self, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

pub(super) fn run() {
    let listener = TcpListener::bind("10.99.0.3:4001").expect("failed to bind the listener");
    let _ = writeln!(io::stdout(), "forwards");
    for mut client in listener.incoming().flatten() {
        let mut server = TcpStream::connect("10.99.0.2:4001").expect("failed to connect to the server");
        let mut server_writer = server.try_clone().expect("failed to clone the server socket");
        let mut client_reader = client.try_clone().expect("failed to clone the client socket");
        thread::spawn(move || io::copy(&mut client_reader, &mut server_writer));
        thread::spawn(move || io::copy(&mut server, &mut client));
    }
}
