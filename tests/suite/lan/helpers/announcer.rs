//! A helper program that announces addresses by mDNS like js-libp2p, which puts TXT records in the answer section
//! rather than the additional section.

use std::{
    io::{self, BufRead as _, Write as _},
    net::{Ipv4Addr, UdpSocket},
    thread::sleep,
    time::Duration,
};

use hickory_proto::{
    op::{Message, MessageType, OpCode},
    rr::{
        Name, RData, Record,
        rdata::{PTR, TXT},
    },
};

/// Reads a service and an address per line until an empty line, then announces them repeatedly.
pub(super) fn run() {
    let mut responses = Vec::new();
    for line in io::stdin().lock().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        let (service, address) = line.split_once(' ').expect("each line has a service and an address");
        responses.push(encode_response(service, address));
    }

    let socket = UdpSocket::bind((Ipv4Addr::new(10, 99, 0, 2), 0)).expect("failed to bind a UDP socket");
    let _ = writeln!(io::stdout(), "announces");
    loop {
        for response in &responses {
            socket.send_to(response, (Ipv4Addr::new(224, 0, 0, 251), 5353)).expect("failed to send the packet");
        }
        sleep(Duration::from_millis(200));
    }
}

fn encode_response(service: &str, address: &str) -> Vec<u8> {
    let parse_name = |name: &str| Name::from_ascii(name).expect("the DNS name is valid");
    let service_name = parse_name(service);
    let instance_name = parse_name(&format!("js.{service}"));

    let mut message = Message::new(0, MessageType::Response, OpCode::Query);
    message.answers = vec![
        Record::from_rdata(service_name, 120, RData::PTR(PTR(instance_name.clone()))),
        Record::from_rdata(
            instance_name,
            120,
            RData::TXT(TXT::try_from(format!("dnsaddr={address}")).expect("the address fits")),
        ),
    ];
    message.to_vec().expect("failed to encode the DNS message")
}
