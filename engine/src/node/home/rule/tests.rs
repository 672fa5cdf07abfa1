//! The rule as tables. A link is written like a home: this machine's address, and after `@` the digest of the router.

use Ruling::{Admitted, Away, LinkDown, Outside, Wait};

use super::*;
use crate::{
    node::host::links::{Route, Router},
    testing::peer,
};

const OFFICE: &str = "192.168.1.10/24@aaaa0001";
const CAFE: &str = "192.168.1.10/24@bbbb0002";
const HOTSPOT: &str = "172.20.10.2/28@cccc0003";
const SWITCH: &str = "192.168.1.10/24";
/// The office or the café, if its router is silent or hidden.
const HIDDEN: &str = "192.168.1.10/24@c05d231d";
const DOCKER: &str = "bridge 172.17.0.1/16";

/// How other machines speak of those networks.
const THEIR_OFFICE: &str = "192.168.1.0/24@aaaa0000";
const THEIR_CAFE: &str = "192.168.1.0/24@bbbb0000";
const THEIR_HOTSPOT: &str = "172.20.10.0/28@cccc0000";

const NEIGHBOR: &str = "192.168.1.11";
const ON_HOTSPOT: &str = "172.20.10.3";
const CONTAINER: &str = "172.17.0.2";
const TERMINAL: &str = "127.0.0.1";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    Stranger,
    Known,
    Dialed,
}
use Standing::{Dialed, Known, Stranger};

struct Node {
    homes: Homes,
    now: Instant,
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an IP address")
}

impl Node {
    fn new(saved: &[&str]) -> Self {
        let entries: Vec<String> = saved.iter().map(ToString::to_string).collect();
        Self { homes: Homes::new(SavedHomes::from_entries(&entries)), now: Instant::now() }
    }

    fn at(saved: &[&str], links: &[&str]) -> Self {
        let mut node = Self::new(saved);
        node.settle(links);
        node
    }

    /// Reads the links once, a second after the last step.
    fn read(&mut self, links: &[&str]) {
        let subnet = |text: &str| text.parse::<IpNet>().expect("an address with a subnet");
        let mut reading = Reading::default();
        for text in links {
            if let Some(bridge) = text.strip_prefix("bridge ") {
                reading.bridges.push(subnet(bridge));
            } else if let Some(down) = text.strip_prefix("down ") {
                reading.down.push(subnet(down));
            } else {
                let (address, digest) = text.split_once('@').unwrap_or((text, ""));
                let router = u32::from_str_radix(digest, 16).map_or(Router::Absent, Router::from_digest);
                let route = if router == Router::Absent { Route::None } else { Route::Default };
                reading.links.push(Link { addresses: vec![subnet(address)], router, route });
            }
        }
        self.now += Duration::from_secs(1);
        self.homes.on_reading(reading, self.now);
    }

    /// Reads the links until every router has had its time.
    fn settle(&mut self, links: &[&str]) {
        for _ in 0..3 {
            self.read(links);
        }
    }

    fn admit(&mut self, address: &str, standing: Standing) -> Ruling {
        match standing {
            Stranger => {}
            Known => self.homes.remember(peer(1), None),
            Dialed => self.homes.invite(peer(1)),
        }
        self.homes.admit(&peer(1), ip(address), self.now)
    }

    /// Connects to a peer that has this label, or none if it is `-`. Returns whether the two stay together.
    fn meet(&mut self, address: &str, standing: Standing, role: Role, label: &str) -> bool {
        if self.admit(address, standing) != Admitted {
            return false;
        }
        self.homes.on_connected(peer(1), ip(address));
        // A request may overtake identify.
        self.homes.on_heard(peer(1), role.min(Role::Client), self.now);
        let label = (label != "-").then(|| Label::parse(label));
        let refusal = self.homes.on_identified(peer(1), label, self.now);
        self.homes.on_heard(peer(1), role, self.now);
        refusal.is_none()
    }

    fn saved(&self) -> Vec<String> {
        self.homes.saved().to_entries()
    }
}

#[test]
fn node_talks_only_to_this_machine_and_its_homes() {
    for (case, saved, links, address, standing, expected) in [
        ("no home yet", &[][..], &[OFFICE][..], NEIGHBOR, Stranger, Admitted),
        ("beyond the router", &[], &[OFFICE], "192.168.2.11", Stranger, Outside),
        ("known, but beyond the router", &[OFFICE], &[OFFICE], "5.1.0.2", Known, Outside),
        ("dialed, but beyond the router", &[OFFICE], &[OFFICE], "5.1.0.2", Dialed, Outside),
        ("a link without a carrier", &[], &["down 192.168.1.10/24"], NEIGHBOR, Stranger, LinkDown),
        ("at home", &[OFFICE], &[OFFICE, HOTSPOT], NEIGHBOR, Stranger, Admitted),
        ("a second link", &[OFFICE], &[OFFICE, HOTSPOT], ON_HOTSPOT, Stranger, Away),
        ("a second home", &[OFFICE, HOTSPOT], &[HOTSPOT], ON_HOTSPOT, Stranger, Admitted),
        ("a new address", &[OFFICE], &["192.168.1.77/24@aaaa0001"], NEIGHBOR, Stranger, Admitted),
        ("same addresses elsewhere", &[OFFICE], &[CAFE], NEIGHBOR, Stranger, Away),
        ("a digest that begins alike", &[OFFICE], &["192.168.1.10/24@aaaa0002"], NEIGHBOR, Stranger, Away),
        ("a home that a peer has told", &[THEIR_OFFICE], &[OFFICE], NEIGHBOR, Stranger, Admitted),
        ("a group that has moved", &[OFFICE], &[HOTSPOT], ON_HOTSPOT, Known, Admitted),
        ("a silent router and the same address", &[OFFICE], &[HIDDEN], NEIGHBOR, Stranger, Away),
        ("no router and the same address", &[OFFICE], &[SWITCH], NEIGHBOR, Stranger, Away),
        ("a hidden router", &[HIDDEN], &[HIDDEN], NEIGHBOR, Stranger, Admitted),
        ("that, and a new address", &[HIDDEN], &["192.168.1.77/24@c05d231d"], NEIGHBOR, Stranger, Away),
        ("never a router", &[SWITCH], &["192.168.1.77/24"], NEIGHBOR, Stranger, Admitted),
        ("a router that has come up", &[SWITCH], &[OFFICE], NEIGHBOR, Stranger, Admitted),
        ("that, and a new address", &[SWITCH], &["192.168.1.77/24@bbbb0002"], NEIGHBOR, Stranger, Away),
        ("cable and Wi-Fi", &[OFFICE], &["192.168.1.9/24", OFFICE], NEIGHBOR, Stranger, Admitted),
        ("IPv6", &["fd00::2/64"], &["fd00::2/64"], "fd00::3", Stranger, Admitted),
        ("another IPv6 subnet", &["fd00::2/64"], &["fd00::2/64"], "fd01::3", Stranger, Outside),
        ("a container", &[], &[OFFICE, DOCKER], CONTAINER, Stranger, Outside),
        ("one that was dialed", &[OFFICE], &[OFFICE, DOCKER], CONTAINER, Dialed, Outside),
        ("a new terminal elsewhere", &[OFFICE], &[CAFE], TERMINAL, Stranger, Admitted),
    ] {
        assert_eq!(Node::at(saved, links).admit(address, standing), expected, "{case}");
    }
}

#[test]
fn router_gets_time_to_respond_and_is_kept_while_its_link_stays_up() {
    for (case, saved, readings, expected) in [
        ("it may yet respond", OFFICE, &[&[HIDDEN][..]][..], Wait),
        ("its route may yet come", OFFICE, &[&[SWITCH]], Wait),
        ("one may yet appear", SWITCH, &[&["192.168.1.77/24"]], Wait),
        ("the address decides", SWITCH, &[&[SWITCH]], Admitted),
        ("it has just gone", OFFICE, &[&[OFFICE], &[HIDDEN]], Wait),
        ("it is down", OFFICE, &[&[OFFICE], &[HIDDEN], &[HIDDEN], &[HIDDEN]], Admitted),
        ("the link was down", OFFICE, &[&[OFFICE], &[], &[HIDDEN], &[HIDDEN], &[HIDDEN]], Away),
    ] {
        let mut node = Node::new(&[saved]);
        for links in readings {
            node.read(links);
        }
        assert_eq!(node.admit(NEIGHBOR, Stranger), expected, "{case}");
    }
}

#[test]
fn link_with_the_best_route_has_a_head_start() {
    let mut node = Node::at(&[], &["10.0.5.10/24", OFFICE]);
    for (address, expected) in [("10.0.5.66", Wait), (NEIGHBOR, Admitted), (TERMINAL, Admitted)] {
        assert_eq!(node.admit(address, Stranger), expected, "{address}");
    }
    node.now += HEAD_START;
    assert_eq!(node.admit("10.0.5.66", Stranger), Admitted);
}

#[test]
fn node_that_is_away_admits_new_terminals_until_it_has_refused_another_machine() {
    let mut node = Node::at(&[OFFICE], &[CAFE, DOCKER]);
    for (address, standing, expected) in [
        (TERMINAL, Stranger, Admitted),
        (NEIGHBOR, Stranger, Away),
        (TERMINAL, Stranger, Away),
        (CONTAINER, Stranger, Outside),
        (TERMINAL, Known, Admitted),
    ] {
        assert_eq!(node.admit(address, standing), expected, "{address}");
    }
}

#[test]
fn node_that_is_away_parts_with_a_new_terminal_that_is_not_confined() {
    for (link, standing, label, stays) in [
        (CAFE, Stranger, "-", false),
        (CAFE, Stranger, "", true),
        (CAFE, Known, "-", true),
        (OFFICE, Stranger, "-", true),
    ] {
        let mut node = Node::at(&[OFFICE], &[link]);
        assert_eq!(node.meet(TERMINAL, standing, Role::Server, label), stays, "{label:?} in {link}");
    }
}

#[test]
fn node_without_a_home_takes_the_link_of_a_peer_or_its_homes() {
    let in_cafe = format!("{THEIR_OFFICE},{THEIR_CAFE}*");
    let both = format!("{OFFICE},{HOTSPOT}");
    for (case, address, role, label, expected) in [
        ("a neighbor", NEIGHBOR, Role::Server, "", &[CAFE][..]),
        ("its script", NEIGHBOR, Role::Client, "", &[CAFE]),
        ("another program", NEIGHBOR, Role::Bystander, "", &[]),
        ("a peer at home", NEIGHBOR, Role::Server, &in_cafe, &[CAFE]),
        ("that, with another netmask", NEIGHBOR, Role::Server, "192.168.0.0/16@bbbb0000*", &[CAFE]),
        ("a peer that is away", NEIGHBOR, Role::Server, THEIR_OFFICE, &[THEIR_OFFICE]),
        ("a new terminal", TERMINAL, Role::Server, "", &[]),
        ("a terminal with homes", TERMINAL, Role::Server, &both, &[OFFICE, HOTSPOT]),
    ] {
        let mut node = Node::at(&[], &[CAFE, DOCKER]);
        assert!(node.meet(address, Stranger, role, label), "{case}");
        assert_eq!(node.saved(), expected, "{case}");
    }
}

#[test]
fn script_that_is_gone_before_identify_decides_the_home() {
    let mut node = Node::at(&[], &[OFFICE]);
    node.homes.on_connected(peer(1), ip(NEIGHBOR));
    node.homes.on_heard(peer(1), Role::Client, node.now);
    node.homes.on_disconnected(peer(1));
    assert_eq!(node.saved(), [OFFICE]);
}

#[test]
fn homes_add_up_by_a_dial_or_by_agreement() {
    let at_home = format!("{THEIR_OFFICE},{THEIR_HOTSPOT}*");
    let elsewhere = format!("{THEIR_OFFICE},172.20.10.0/28@dddd0000*");
    let other_group = format!("{THEIR_CAFE},{THEIR_HOTSPOT}*");
    let both = format!("{OFFICE},{HOTSPOT}");
    for (case, address, standing, role, label, stays, is_added) in [
        ("a dial of a new server", ON_HOTSPOT, Dialed, Role::Server, "", true, true),
        ("one from another group", ON_HOTSPOT, Dialed, Role::Server, THEIR_CAFE, true, true),
        ("a dial of a client", ON_HOTSPOT, Dialed, Role::Client, "", true, false),
        ("a colleague who is away too", ON_HOTSPOT, Known, Role::Server, THEIR_OFFICE, true, false),
        ("one who is at home here", ON_HOTSPOT, Known, Role::Server, &at_home, true, true),
        ("one who means another router", ON_HOTSPOT, Known, Role::Server, &elsewhere, true, false),
        ("one who tells nothing", ON_HOTSPOT, Known, Role::Server, "", true, false),
        ("one who has left the group", ON_HOTSPOT, Known, Role::Server, &other_group, false, false),
        ("a terminal that is at home here", TERMINAL, Stranger, Role::Server, &both, true, true),
        ("a terminal of another group", TERMINAL, Stranger, Role::Server, HOTSPOT, false, false),
    ] {
        let mut node = Node::at(&[OFFICE], &[HOTSPOT]);
        assert_eq!(node.meet(address, standing, role, label), stays, "{case}");
        assert_eq!(node.saved(), if is_added { &[OFFICE, HOTSPOT][..] } else { &[OFFICE] }, "{case}");
        assert_eq!(node.homes.take_added().len(), usize::from(is_added), "{case}");
    }
}

#[test]
fn dial_of_a_known_peer_opens_nothing() {
    let mut node = Node::at(&[OFFICE], &[HOTSPOT]);
    node.admit(ON_HOTSPOT, Known);
    assert!(node.meet(ON_HOTSPOT, Dialed, Role::Server, THEIR_OFFICE));
    assert_eq!(node.saved(), [OFFICE]);
    assert_eq!(node.homes.foreign_subnet_of(&peer(1)), "172.20.10.0/28".parse().ok());
}

#[test]
fn claim_that_arrives_before_the_router_is_read_counts_afterwards() {
    let mut node = Node::new(&[OFFICE]);
    node.read(&["172.20.10.2/28@c05d231d"]);
    assert!(node.meet(ON_HOTSPOT, Known, Role::Server, &format!("{THEIR_OFFICE},{THEIR_HOTSPOT}*")));
    assert_eq!(node.saved(), [OFFICE]);
    node.read(&[HOTSPOT]);
    assert_eq!(node.saved(), [OFFICE, HOTSPOT]);
}

#[test]
fn new_router_is_accepted_if_the_link_and_a_known_peer_have_stayed() {
    for (case, readings, heard_at, is_accepted) in [
        ("both have stayed", &[&[CAFE][..]][..], Some(NEIGHBOR), true),
        ("there was no router in between", &[&[HIDDEN], &[CAFE]], Some(NEIGHBOR), true),
        ("the peer has not been heard since", &[&[CAFE]], None, false),
        ("it has a new address", &[&[CAFE]], Some("192.168.1.22"), false),
        ("this machine has one", &[&["192.168.1.20/24@bbbb0002"]], Some(NEIGHBOR), false),
        ("the link was down", &[&[], &[CAFE]], Some(NEIGHBOR), false),
    ] {
        let mut node = Node::at(&[OFFICE], &[OFFICE]);
        // A Mac cannot tell the two routers apart.
        assert!(node.meet(NEIGHBOR, Stranger, Role::Server, "192.168.1.0/24@c05d231d*"));
        for links in readings {
            node.read(links);
        }
        if let Some(address) = heard_at {
            node.homes.on_connected(peer(1), ip(address));
            node.homes.on_identified(peer(1), Some(Label::parse(THEIR_OFFICE)), node.now);
        }
        assert_eq!(node.homes.judge_whereabouts() == Admitted, is_accepted, "{case}");
    }
}

#[test]
fn ninth_home_replaces_the_least_recently_visited() {
    let saved: Vec<String> = (0..MAX_HOMES).map(|number| format!("10.0.{number}.2/24")).collect();
    let saved: Vec<&str> = saved.iter().map(String::as_str).collect();
    let mut node = Node::at(&saved, &saved[..1]);
    node.settle(&[HOTSPOT]);
    node.meet(ON_HOTSPOT, Dialed, Role::Server, "");

    assert_eq!(node.saved(), [&saved[2..], &[saved[0], HOTSPOT]].concat());
    assert_eq!(node.homes.take_added()[0].replaced, "10.0.1.0/24".parse().ok());
}

#[test]
fn only_this_machine_learns_the_addresses_and_whole_digests() {
    let node = Node::at(&[OFFICE, HOTSPOT], &[HOTSPOT, DOCKER]);
    let blurred = format!("{THEIR_OFFICE},{THEIR_HOTSPOT}*");
    for (address, expected) in [
        (Some(TERMINAL), format!("{OFFICE},{HOTSPOT}")),
        (Some(ON_HOTSPOT), blurred.clone()),
        (None, blurred),
        (Some(NEIGHBOR), format!("{THEIR_OFFICE},{THEIR_HOTSPOT}")),
    ] {
        assert_eq!(node.homes.label_for(&peer(1), address.map(ip)).to_string(), expected, "{address:?}");
    }
}

#[test]
fn directory_with_values_belongs_where_it_has_been() {
    let place = &*format!("place {OFFICE}");
    for (case, saved, peers, links, expected) in [
        ("a new one", &[][..], &[][..], &[OFFICE][..], &[place][..]),
        ("still there", &[place], &[], &[OFFICE], &[place]),
        ("elsewhere", &[place], &[], &[CAFE], &[OFFICE]),
        ("offline", &[place], &[], &[], &[place]),
        ("that, with the adapter of a virtual machine", &[place], &[], &["10.0.5.10/24"], &[place]),
        ("elsewhere, after a peer on this machine", &[place], &[NEIGHBOR], &[CAFE], &[OFFICE]),
        ("only peers", &[], &[NEIGHBOR], &[HOTSPOT], &["192.168.1.0/24@?"]),
        ("back with them", &[], &[NEIGHBOR, "10.8.0.1"], &[OFFICE], &[OFFICE]),
        ("only containers", &[], &[CONTAINER], &[OFFICE, DOCKER], &[place]),
        ("a bridge as its home", &["172.17.0.1/16"], &[], &[OFFICE, DOCKER], &[place]),
    ] {
        let mut node = Node::new(saved);
        node.homes.restore(&[(peer(2), peers.iter().copied().map(ip).collect())], true);
        node.settle(links);
        node.homes.on_values_held(true);
        assert_eq!(node.saved(), expected, "{case}");
    }
}

#[test]
fn unsaved_values_belong_where_they_are_once_the_node_has_had_a_peer() {
    for (case, has_had_peer, links, expected) in [
        ("two terminals", true, &[OFFICE][..], Away),
        ("a lone node", false, &[OFFICE], Admitted),
        ("two terminals that were offline", true, &[], Admitted),
    ] {
        let mut node = Node::at(&[], links);
        if has_had_peer {
            assert!(node.meet(TERMINAL, Stranger, Role::Server, ""), "{case}");
        }
        node.homes.on_values_held(false);
        node.settle(&[CAFE]);
        assert_eq!(node.homes.admit(&peer(2), ip(NEIGHBOR), node.now), expected, "{case}");
    }
}

#[test]
fn place_yields_to_a_neighbor_but_not_to_another_group() {
    let place = &*format!("place {OFFICE}");
    for (address, label, stays, expected) in [
        ("10.0.5.66", "", true, "10.0.5.10/24"),
        (TERMINAL, "10.0.5.10/24", true, "10.0.5.10/24"),
        (TERMINAL, HOTSPOT, false, OFFICE),
        (TERMINAL, OFFICE, true, OFFICE),
    ] {
        let mut node = Node::at(&[place], &["10.0.5.10/24", OFFICE]);
        node.admit(address, Stranger);
        node.now += HEAD_START;
        assert_eq!(node.meet(address, Stranger, Role::Server, label), stays, "{address} with {label}");
        assert_eq!(node.saved(), [expected], "{address} with {label}");
    }
}

#[test]
fn place_becomes_the_home_before_a_stranger_on_a_switch_is_judged() {
    let mut node = Node::at(&[&format!("place {OFFICE}")], &["10.0.5.10/24"]);
    assert_eq!(node.admit("10.0.5.66", Stranger), Away);
    assert_eq!(node.saved(), [OFFICE]);
}
