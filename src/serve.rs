//! Runs a node without a screen until a signal ends it. Notices go to standard error. Windows, `kadscope attach` in other
//! processes, look in through a socket.

mod pause;
mod socket;

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    path::PathBuf,
    pin::pin,
    time::Duration,
};

use tokio::{select, spawn, sync::mpsc, time::interval};

use crate::{
    lifecycle::{self, Error},
    log, metrics, stderr,
};
use kadscope_engine::{
    command::{Command, NodeCommand, parse},
    dht::{Answer, Event, Warning, in_words, visible},
    session::{self, Commands, Hub, Observed, RecordTo, Session, Signal},
    state::{
        DemoNetwork, State, find,
        notices::{Notice, What},
    },
    time_of_day,
};
use kadscope_tap::Socket;
use pause::Pausing;
use socket::Typed;

/// Time between two looks at the notices: peers that are lost together share one.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);
/// Commands of windows that may wait.
const COMMANDS: usize = 64;

pub struct Config {
    pub session: session::Config,
    pub record: Option<RecordTo>,
    /// Where windows connect.
    pub socket: Option<PathBuf>,
    /// Whether windows only look.
    pub is_read_only: bool,
    /// Where to serve metrics.
    pub metrics: Option<metrics::Listener>,
}

/// Runs a node until a signal arrives.
///
/// # Errors
/// Returns an error if something cannot be started, or if the node stops.
pub async fn run(config: Config) -> Result<Signal, Error> {
    let Config { session, record, socket, is_read_only, metrics } = config;
    let (stopped, mut hangups) = session::stopped_service()?;
    let mut stopped = pin!(stopped);
    let socket = match socket {
        Some(path) => match Socket::bind(&path) {
            Ok(socket) => Some((socket, path)),
            Err(why) => return Err(Error::Socket(path, why)),
        },
        None => None,
    };
    let (session, ()) = lifecycle::start(session, record.as_ref(), |_| Ok(()))?;
    let Session { mut task, observed, demo, mut commands } = session;
    let hub = commands.hub.clone();
    let (to, mut typed) = mpsc::channel(COMMANDS);
    if let Some((socket, path)) = &socket {
        socket::accept(socket, path.clone(), hub.clone(), to.clone())?;
    }
    stderr::begin_log();
    if time_of_day::is_zone_unknown() {
        stderr::say(
            "times are in UTC: this system does not know its time zone. The package tzdata has the zones, and TZ names one",
        );
    }
    if let Some(listener) = metrics {
        spawn(serve_metrics(listener, observed.clone()));
    }
    let is_paused = |state: &State| state.paused.is_some();
    let (mut printed, mut pausing) = (Printed::default(), Pausing::default());
    let mut looks = interval(NOTICE_INTERVAL);
    let signal = loop {
        select! {
            signal = &mut stopped => break signal,
            ended = &mut task => {
                printed.print_news(&observed);
                return lifecycle::of_task(ended).and(Err(Error::Panicked));
            }
            () = hangups.next() => open_files_again(&hub, record.as_ref()),
            _ = looks.tick() => {
                hub.check_time_of_day();
                if let Some(window) = pausing.take_gone()
                    && session::read_state(&observed, is_paused)
                {
                    let warning = Warning::PausedByWindow { process: window.process, is_gone: true };
                    hub.say(Event::Notice { warning });
                    perform("resume".to_owned(), false, &mut commands, &observed, &demo.borrow());
                }
                printed.print_news(&observed);
            }
            Some(typed) = typed.recv() => match typed {
                Typed::Opened(window) => pausing.on_opened(&window),
                Typed::Closed(window) => pausing.on_closed(&window),
                Typed::Line(line, window) => {
                    let was_paused = session::read_state(&observed, is_paused);
                    let pauses = perform(line, is_read_only, &mut commands, &observed, &demo.borrow());
                    if pauses && !was_paused {
                        let process = window.as_ref().map(|window| window.process);
                        pausing.on_paused(window);
                        if let Some(process) = process {
                            hub.say(Event::Notice { warning: Warning::PausedByWindow { process, is_gone: false } });
                        }
                    }
                }
            },
        }
    };
    drop(commands); // the node's inbox, so the node stops
    let _ = lifecycle::finish(task, &hub).await; // a signal ends it in any case
    printed.print_news(&observed);
    Ok(signal)
}

/// Serves metrics as soon as this machine has their address, and says where.
async fn serve_metrics(listener: metrics::Listener, observed: Observed) {
    let address = listener.address();
    if !listener.is_open() {
        let any = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let (address, any) = (address.to_string(), SocketAddr::new(any, address.port()).to_string());
        stderr::say(&Warning::AddressMissing { address, any }.to_string());
    }
    let served = match listener.opened().await {
        Ok(listener) => listener.serve(observed).map_err(|error| in_words(&error)),
        Err(error) => Err(error.to_string()),
    };
    match served {
        Ok(()) => stderr::log("✓", &format!("metrics are at http://{address}/metrics")),
        Err(why) => stderr::say(&why),
    }
}

/// Opens the log and the recording again, because they may have been moved. If the recording has stopped, it starts again.
fn open_files_again(hub: &Hub, record: Option<&RecordTo>) {
    if let Err(why) = log::reopen() {
        stderr::say(&why);
    }
    hub.renew_recording(None);
    if hub.recording().is_none()
        && let Some(Err(why)) = record.map(|to| hub.record(&to.file, None, to.max_bytes))
    {
        stderr::say(&why);
    }
}

/// Runs a line that was typed in a window. Its result is an event, which all windows show. Returns whether it pauses the
/// queries.
fn perform(line: String, is_read_only: bool, commands: &mut Commands, observed: &Observed, demo: &DemoNetwork) -> bool {
    let command = session::read_state(observed, |state| parse(&line, &|word| find(state, demo, word)));
    let refused = match command {
        Ok(_) if is_read_only => "this node takes no commands: it runs with --read-only".to_owned(),
        Ok(command) => {
            let is_pause = command == Command::Node(NodeCommand::Pause);
            match commands.give_in_turn(line.clone(), command) {
                Ok(waits) => {
                    if let Some(waits) = waits {
                        commands.hub.say(Event::Notice { warning: Warning::Recorded(waits) });
                    }
                    return is_pause;
                }
                Err(why) => why,
            }
        }
        Err(error) => error.to_string(),
    };
    commands.answer(line, || Answer::failed(refused));
    false
}

/// The notices that were printed.
#[derive(Default)]
struct Printed {
    /// The last one: more peers may be added to it.
    last: Option<Notice>,
}

impl Printed {
    /// Prints new notices to standard error, one per line.
    fn print_news(&mut self, observed: &Observed) {
        let news = session::read_state(observed, |state| self.news(state));
        for notice in &news {
            for line in self.lines_of(notice) {
                stderr::log(notice.what.tells().mark(), &visible(&line));
            }
        }
        self.last = news.into_iter().next_back().or(self.last.take());
    }

    /// Returns the lines of a notice. Peers that were lost or came back together share one on the screen; here each has
    /// its own, so that the log names it.
    fn lines_of(&self, notice: &Notice) -> Vec<String> {
        let earlier = self.last.as_ref().filter(|last| last.number == notice.number).map(|last| &last.what);
        let printed = match earlier {
            Some(What::Lost { peers, .. } | What::Back { peers }) => peers.len(), // more are added at the end
            _ => 0,
        };
        match &notice.what {
            What::Lost { peers, failure } => {
                let line = |peer| What::Lost { peers: vec![peer], failure: failure.clone() }.said();
                peers.iter().skip(printed).cloned().map(line).collect()
            }
            What::Back { peers } => {
                peers.iter().skip(printed).cloned().map(|peer| What::Back { peers: vec![peer] }.said()).collect()
            }
            what => vec![what.said()],
        }
    }

    /// Returns the notices that were not printed, or have changed since, oldest first.
    fn news(&self, state: &State) -> Vec<Notice> {
        let is_new = |notice: &&Notice| {
            self.last.as_ref().is_none_or(|last| {
                notice.number > last.number || notice.number == last.number && notice.what != last.what
            })
        };
        let mut news: Vec<_> = state.notices.newest_first().take_while(is_new).cloned().collect();
        news.reverse();
        news
    }
}

#[cfg(test)]
mod tests {
    use kadscope_engine::dht::{Failure, PeerId, Timestamp};

    use super::*;

    #[test]
    fn each_lost_peer_has_one_line() {
        let peers: Vec<_> = (0..30).map(|_| (PeerId::random(), None)).collect();
        let lost = |count: usize| {
            let what = What::Lost { peers: peers[..count].to_vec(), failure: Failure::Refused };
            Notice { number: 7, what, at: Timestamp::default() }
        };
        let (mut printed, mut lines) = (Printed::default(), Vec::new());
        for count in [1, 12, 30] {
            lines.extend(printed.lines_of(&lost(count)));
            printed.last = Some(lost(count));
        }
        assert_eq!(lines.len(), 30);
        for (line, (peer, _)) in lines.iter().zip(&peers) {
            assert!(line.starts_with(&format!("lost {}", kadscope_engine::dht::tail(peer))), "{line}");
        }
    }
}
