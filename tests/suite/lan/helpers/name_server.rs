//! A helper program that serves DNS. It reads one `NAME DATA` pair per line until an empty line. The data is an IP
//! address, `additional=IP` for an address that is sent in the additional section, or the text of a TXT record.

use std::{
    collections::HashMap,
    io::{self, BufRead as _, Write as _},
    net::{IpAddr, UdpSocket},
    thread,
    time::Duration,
};

use hickory_proto::{
    op::{Message, MessageType, OpCode, ResponseCode},
    rr::{Name, RData, Record, rdata::TXT},
};

const RECORD_TTL_SECS: u32 = 60;
const RESPONSE_DELAY: Duration = Duration::from_millis(30);

/// The records of one name.
#[derive(Default)]
struct Zone {
    answers: Vec<RData>,
    additionals: Vec<RData>,
}

pub(super) fn run() {
    let mut zones: HashMap<Name, Zone> = HashMap::new();
    for line in io::stdin().lock().lines().map_while(Result::ok).take_while(|line| !line.is_empty()) {
        let (name, data) = line.split_once(' ').expect("each line has a name and data");
        let name = Name::from_ascii(format!("{name}.")).expect("the DNS name is valid");
        let zone = zones.entry(name).or_default();
        match data.strip_prefix("additional=") {
            Some(data) => zone.additionals.push(parse_data(data)),
            None => zone.answers.push(parse_data(data)),
        }
    }

    let socket = UdpSocket::bind("0.0.0.0:53").expect("root may bind port 53 in its own namespace");
    let _ = writeln!(io::stdout(), "serves");
    let mut buffer = [0; 4096];
    loop {
        let (len, sender) = socket.recv_from(&mut buffer).expect("failed to receive a DNS query");
        if let Ok(request) = Message::from_vec(&buffer[..len]) {
            // A server that knows nothing is the first to respond, as a home router is beside the server of a VPN.
            if !zones.is_empty() {
                thread::sleep(RESPONSE_DELAY);
            }
            let response = build_response(&request, &zones).to_vec().expect("failed to encode the DNS message");
            socket.send_to(&response, sender).expect("failed to send the packet");
        }
    }
}

fn parse_data(data: &str) -> RData {
    match data.parse::<IpAddr>() {
        Ok(ip) => ip.into(),
        Err(_) => RData::TXT(TXT::try_from(data.to_owned()).expect("the text fits into a TXT string")),
    }
}

fn build_response(request: &Message, zones: &HashMap<Name, Zone>) -> Message {
    let mut response = Message::new(request.metadata.id, MessageType::Response, OpCode::Query);
    response.queries.clone_from(&request.queries);
    for query in &request.queries {
        let Some(zone) = zones.get(query.name()) else {
            response.metadata.response_code = ResponseCode::NXDomain;
            continue;
        };
        let to_record = |data: &RData| Record::from_rdata(query.name().clone(), RECORD_TTL_SECS, data.clone());
        let answers = zone.answers.iter().filter(|data| data.record_type() == query.query_type());
        response.answers.extend(answers.map(to_record));
        response.additionals.extend(zone.additionals.iter().map(to_record));
    }
    response
}
