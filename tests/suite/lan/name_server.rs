//! A helper program that serves TXT records over DNS. It reads one `NAME TEXT` pair per line until an empty line, and
//! responds with NXDOMAIN for all other names.

use std::{
    collections::HashMap,
    io::{self, BufRead as _, Write as _},
    net::UdpSocket,
};

use hickory_proto::{
    op::{Message, MessageType, OpCode, ResponseCode},
    rr::{Name, RData, Record, RecordType, rdata::TXT},
};

pub(super) fn run() {
    let mut txt_records: HashMap<Name, Vec<String>> = HashMap::new();
    for line in io::stdin().lock().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        let (name, text) = line.split_once(' ').expect("each line has a name and a text");
        let name = Name::from_ascii(format!("{name}.")).expect("the DNS name is valid");
        txt_records.entry(name).or_default().push(text.to_owned());
    }

    let socket = UdpSocket::bind("0.0.0.0:53").expect("root may bind port 53 in its own namespace");
    let _ = writeln!(io::stdout(), "serves");
    let mut buffer = [0; 4096];
    loop {
        let (len, sender) = socket.recv_from(&mut buffer).expect("failed to receive a DNS query");
        if let Ok(request) = Message::from_vec(&buffer[..len]) {
            let response = build_response(&request, &txt_records).to_vec().expect("failed to encode the DNS message");
            socket.send_to(&response, sender).expect("failed to send the packet");
        }
    }
}

fn build_response(request: &Message, txt_records: &HashMap<Name, Vec<String>>) -> Message {
    let mut response = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
    response.queries.clone_from(&request.queries);
    for query in request.queries.iter().filter(|query| query.query_type() == RecordType::TXT) {
        for text in txt_records.get(query.name()).into_iter().flatten() {
            let data = RData::TXT(TXT::try_from(text.clone()).expect("the text fits into a TXT string"));
            response.answers.push(Record::from_rdata(query.name().clone(), 60, data));
        }
    }
    if response.answers.is_empty() {
        response.metadata.response_code = ResponseCode::NXDomain;
    }
    response
}
