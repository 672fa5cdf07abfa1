//! Plays a recording in place of a network.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{
    runtime::Handle,
    select,
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    Commands, Hub, INBOX, Inbox, Place, Session,
    past::Past,
    playback::{Link, PlayerCommand, Replay},
    remote::{Remote, other_recordings},
};
use crate::{
    command::{NameMatch, SPEEDS, parse},
    dht::Timestamp,
    recording::{Milestone, Player, Unreadable},
    state::{DemoNetwork, State},
    text::Lines,
};

/// Time between frames while playing.
const FRAME: Duration = Duration::from_millis(33);
/// How long events may be applied before keys are checked again.
const BUSY: Duration = Duration::from_millis(20);
/// Time between frames while not playing, to show how far the recording has been read.
const READING: Duration = Duration::from_millis(100);
/// How often to check whether a followed file was replaced.
const REPLACEMENT_CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A node that starts a demo network of thousands reports what it knows by then.
const FIRST_PICTURE: Timestamp = Timestamp(30_000_000);
/// Lines to look at for a command: the others of a script are comments.
const MAX_SCRIPT: usize = 100;
/// Events applied between two looks at the clock.
const SOME: usize = 64;

/// Where new lines come from, while a recording grows.
enum Followed {
    /// Another process writes them to this file.
    File(PathBuf),
    Remote(Remote),
}

/// A recording that is being played.
pub struct Replayed {
    /// Stands in for the session of a live network.
    pub session: Session,
    /// The playback position.
    pub replay: watch::Receiver<Replay>,
}

/// Opens a recording, and starts to play it. With `presents`, that of a lecture waits for a key. `on_unpacked` is called
/// with the number of bytes unpacked so far.
///
/// # Errors
/// Returns why it cannot be played.
pub fn replay(path: &Path, presents: bool, on_unpacked: &dyn Fn(u64)) -> Result<Replayed, Unreadable> {
    start(open(path, on_unpacked)?, None, presents)
}

/// Calls `stop` at each place where a presenter stops in a recording, until it returns false.
///
/// # Errors
/// Returns why it cannot be played.
pub fn each_stop(path: &Path, mut stop: impl FnMut(&State, &DemoNetwork, Timestamp) -> bool) -> Result<(), Unreadable> {
    let mut player = open(path, &|_| ())?;
    let is_lecture = to_beginning(&mut player, false, true)?;
    while player.past().state().is_some_and(|state| stop(state, player.past().demo(), player.place().1))
        && player.next_at().is_some()
    {
        player.forward_to(|moment| if is_lecture { moment.press } else { moment.round });
    }
    Ok(())
}

fn open(path: &Path, on_unpacked: &dyn Fn(u64)) -> Result<Player<Past>, Unreadable> {
    match Player::open_with_progress(path, Past::default(), on_unpacked) {
        Err(Unreadable::Other(_)) if is_script(path) => Err(Unreadable::Script),
        player => player,
    }
}

/// Returns whether one of the first lines of a file is a command.
fn is_script(path: &Path) -> bool {
    if !path.is_file() {
        return false; // a pipe would be waited for
    }
    let mut lines = Lines::open(path).into_iter().flatten().map_while(Result::ok).take(MAX_SCRIPT);
    lines.any(|(_, line)| parse(&line, &|_| NameMatch::None).is_ok())
}

/// Follows a recording that another process writes, from now on. The past can be played too.
///
/// # Errors
/// Returns why it cannot be followed.
pub fn attach(path: &Path) -> Result<Replayed, Unreadable> {
    start(Player::follow(path, Past::default())?, Some(Followed::File(path.to_owned())), false)
}

/// Looks into a node that runs in another process, and takes commands.
///
/// # Errors
/// Returns why there is no connection.
pub fn look_into(place: Place) -> Result<Replayed, Unreadable> {
    let remote = Remote::connect(place)?;
    start(Player::follow_file(remote.file(), Duration::ZERO, Past::default())?, Some(Followed::Remote(remote)), false)
}

/// Goes to what is shown first. Returns whether it is a lecture that is presented.
fn to_beginning(player: &mut Player<Past>, is_growing: bool, presents: bool) -> Result<bool, Unreadable> {
    player.to_event(1); // the first line identifies the node
    if player.past().state().is_none() {
        return Err(Unreadable::NoNode);
    }
    if !is_growing {
        to_first_picture(player);
    }
    let (first_event, _) = player.place();
    if presents {
        player.forward_to(|moment| moment.press); // the next press does what the first one did in the lecture
    }
    let is_lecture = presents && !player.past().demo().caption.is_empty();
    if presents && !is_lecture {
        player.to_event(first_event);
    }
    Ok(is_lecture)
}

fn start(mut player: Player<Past>, follows: Option<Followed>, presents: bool) -> Result<Replayed, Unreadable> {
    let is_lecture = to_beginning(&mut player, follows.is_some(), presents)?;
    let (shown, shown_demo) = (Some(player.place().0), Arc::clone(player.past().shared_demo()));
    let now = Arc::new(AtomicU64::new(player.place().1.0));
    let shown_time = Arc::clone(&now);
    let (state, first) = watch::channel(player.past().shared_state().ok_or(Unreadable::NoNode)?);
    let (selected, observed) = watch::channel(first);
    let (demo, demo_observed) = watch::channel(player.past().demo().clone());
    let (orders, inbox) = mpsc::channel(INBOX);
    let hub = Hub::new(Arc::new(move || Timestamp(shown_time.load(Relaxed))), demo_observed.clone());
    let (place, remote) = match &follows {
        Some(Followed::File(path)) => (Some(place(path).into()), None),
        Some(Followed::Remote(remote)) => (Some(remote.name().into()), Some(remote.clone())),
        None => (None, None),
    };
    let playback = Replay { playing: !is_lecture, is_live: follows.is_some(), is_lecture, place, ..Replay::default() };
    let (published, replay) = watch::channel(Replay::default());
    let mut player_task = ReplayTask {
        player,
        state,
        demo,
        playback,
        published,
        now,
        follows,
        since: Instant::now(),
        looked: Instant::now(),
        shown,
        shown_demo,
    };
    player_task.show();
    // On a separate thread, because the player waits for files.
    let task = spawn_blocking(move || {
        Handle::current().block_on(player_task.run(inbox));
        drop(selected);
        Ok(())
    });
    let commands = Commands::new(Inbox::Replay(orders, remote), hub);
    Ok(Replayed { session: Session { task, observed, demo: demo_observed, commands }, replay })
}

/// Returns the name of a followed file, and of those to which further copies of the program record.
fn place(path: &Path) -> String {
    let others = other_recordings(path);
    let others: Vec<_> = others.iter().filter_map(|other| other.file_name()?.to_str()).collect();
    let name = path.display();
    if others.is_empty() { name.to_string() } else { format!("{name} (other copies: {})", others.join(", ")) }
}

/// Follows the file that has replaced the one of this player. If it continues the same session, what is known stays.
fn follow_next(player: &mut Player<Past>, path: &Path) -> Result<Player<Past>, Unreadable> {
    let mut next = Player::follow(path, Past::default())?;
    next.to_event(1);
    player.look_again();
    while player.step() {}
    let session =
        |player: &Player<Past>| player.past().state().map(|state| (state.session.peer, state.session.started));
    let continues = session(&next) == session(player) && next.place().1 >= player.place().1;
    if continues { Player::follow(path, player.past().clone()) } else { Ok(next) }
}

/// Goes on until the node has reported what it knows, since there is nothing to see before. Stays at the start if a
/// recording has no such state near it.
fn to_first_picture(player: &mut Player<Past>) {
    while player.next_at().is_some_and(|at| at < FIRST_PICTURE) {
        player.step();
        let is_full = |state: &State| state.has_arrived && state.program.has_table || !state.queries.is_empty();
        if player.past().state().is_some_and(is_full) {
            return;
        }
    }
    player.to_event(1);
}

/// Plays the recording, and publishes states and position.
struct ReplayTask {
    player: Player<Past>,
    state: watch::Sender<Arc<State>>,
    demo: watch::Sender<DemoNetwork>,
    /// What is published next.
    playback: Replay,
    published: watch::Sender<Replay>,
    /// The displayed time, in microseconds.
    now: Arc<AtomicU64>,
    follows: Option<Followed>,
    /// When it was last checked whether the file was replaced.
    looked: Instant,
    /// When playback last advanced.
    since: Instant,
    /// The number of the displayed event.
    shown: Option<u64>,
    /// The displayed demo network. It rarely changes, and has thousands of nodes.
    shown_demo: Arc<DemoNetwork>,
}

impl ReplayTask {
    async fn run(mut self, mut orders: mpsc::Receiver<PlayerCommand>) {
        loop {
            self.show();
            let rest = if self.playback.playing { FRAME } else { READING };
            let is_reading = self.follows.is_some() || !self.playback.is_whole;
            select! {
                order = orders.recv() => match order {
                    Some(order) => self.perform(order),
                    None => return,
                },
                () = sleep(rest), if self.playback.playing || is_reading => self.advance(),
            }
        }
    }

    fn perform(&mut self, order: PlayerCommand) {
        let here = self.player.place().0;
        if let (Some(Followed::Remote(remote)), PlayerCommand::Toggle, true) =
            (&self.follows, order, self.playback.is_live)
            && !remote.is_connected()
        {
            return remote.start_again();
        }
        let Replay { speed, is_live: was_live, .. } = self.playback;
        self.playback.is_live = self.follows.is_some() && order == PlayerCommand::End;
        match order {
            PlayerCommand::Toggle
                if !self.playback.playing && self.player.next_at().is_none() && self.follows.is_none() =>
            {
                self.player.to_event(1); // play again from the start
                self.playback.playing = true;
            }
            PlayerCommand::Toggle => self.playback.playing = !self.playback.playing,
            PlayerCommand::Speed(_) | PlayerCommand::SpeedTo(_) => {
                let speed = match order {
                    PlayerCommand::SpeedTo(power) => power,
                    PlayerCommand::Speed(true) => speed + 1, // twice as fast
                    _ => speed - 1,
                };
                self.playback.speed = speed.clamp(*SPEEDS.start(), *SPEEDS.end());
                self.playback.is_live = was_live;
                return;
            }
            PlayerCommand::Events(by) => {
                self.playback.playing = false;
                self.player.to_event(here.saturating_add_signed(by).max(1));
            }
            PlayerCommand::Round(on) => self.go_to(on, |moment| moment.round),
            PlayerCommand::Press(on) => self.go_to(on, |moment| moment.press),
            PlayerCommand::Query(on) => self.go_to(on, |moment| moment.query),
            PlayerCommand::To(time) => self.jump(Timestamp::from(time)),
            PlayerCommand::Part(part) => {
                let end = self.player.end();
                let begin = self.player.overview().begin;
                self.jump(begin.after(end.since(begin) * u32::from(part) / 100));
            }
            PlayerCommand::Start => self.player.to_event(1),
            PlayerCommand::End => self.player.to_end(),
        }
        self.since = Instant::now();
        let stays = matches!(order, PlayerCommand::Toggle) && self.player.place().0 == here;
        if !stays && !matches!(order, PlayerCommand::To(_) | PlayerCommand::Part(_)) {
            self.now.store(self.player.place().1.0, Relaxed);
        }
    }

    fn go_to(&mut self, on: bool, wanted: impl Fn(Milestone) -> bool) {
        self.playback.playing = false;
        if on {
            self.player.forward_to(wanted);
        } else {
            self.player.back_to(wanted);
        }
    }

    fn jump(&mut self, to: Timestamp) {
        self.player.to_time(to);
        if self.player.place().0 == 0 {
            self.player.to_event(1);
        }
        self.now.store(to.max(self.player.place().1).min(self.player.overview().end).0, Relaxed);
    }

    /// Advances the displayed time, and applies the events up to it.
    fn advance(&mut self) {
        let passed = self.since.elapsed();
        self.since = Instant::now();
        if let Some(present) = self.player.now() {
            self.player.look_again();
            self.look_for_replacement();
            if self.playback.is_live {
                while self.player.next_at().is_some() && self.since.elapsed() < BUSY {
                    self.player.step();
                }
                self.playback.playing = true;
                return self.now.store(present.0, Relaxed);
            }
        }
        if !self.playback.playing {
            return;
        }
        let micros = passed.as_secs_f64() * 1e6 * 2_f64.powi(self.playback.speed);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "at most hours in microseconds")]
        let now = Timestamp(self.now.load(Relaxed).saturating_add(micros as u64));
        while self.player.next_at().is_some_and(|next| next <= now) && self.since.elapsed() < BUSY {
            for _ in 0..SOME {
                if self.player.next_at().is_none_or(|next| next > now) {
                    break;
                }
                self.player.step();
            }
        }
        let (at, next) = (self.player.place().1, self.player.next_at());
        self.playback.is_live = next.is_none() && self.follows.is_some();
        self.playback.playing = next.is_some() || self.playback.is_live;
        let shown = if next.is_none_or(|next| next <= now) { at } else { now }; // too much at once: time waits
        self.now.store(shown.0, Relaxed);
    }

    /// Opens the file again if it was replaced or emptied.
    fn look_for_replacement(&mut self) {
        if self.looked.elapsed() < REPLACEMENT_CHECK_INTERVAL {
            return;
        }
        self.looked = Instant::now();
        let next = match &self.follows {
            Some(Followed::File(path)) if self.player.is_replaced_by(path) => follow_next(&mut self.player, path),
            Some(Followed::Remote(remote)) if !self.player.follows(&remote.file()) => {
                Player::follow_file(remote.file(), Duration::ZERO, Past::default())
            }
            _ => return,
        };
        if let Ok(player) = next {
            self.player = player;
            (self.playback.is_live, self.shown) = (true, None);
        }
    }

    fn show(&mut self) {
        let (event, _) = self.player.place();
        if self.shown != Some(event) {
            self.shown = Some(event);
            let past = self.player.past();
            if let Some(state) = past.shared_state() {
                self.state.send_replace(state);
            }
            if !Arc::ptr_eq(&self.shown_demo, past.shared_demo()) {
                self.shown_demo = Arc::clone(past.shared_demo());
                self.demo.send_replace(past.demo().clone());
            }
        }
        let overview = self.player.overview();
        let (now, end) = (Timestamp(self.now.load(Relaxed)), self.player.now().unwrap_or(overview.end));
        // the present goes on even if nothing happens: seconds are enough, and need no further frames
        let shown = |at: Timestamp| if self.follows.is_some() { at.before(at.subsecond()) } else { at };
        self.playback = Replay {
            now: if self.playback.is_live { shown(now) } else { now },
            begin: overview.begin,
            end: shown(end),
            link: match &self.follows {
                Some(Followed::Remote(remote)) if remote.is_connected() => Some(Link::Connected),
                Some(Followed::Remote(_)) => Some(Link::Lost),
                _ => None,
            },
            event,
            events: overview.events,
            is_whole: overview.is_whole,
            marks: Arc::new(overview.marks),
            mark: overview.mark,
            clocks: overview.clocks,
            ..std::mem::take(&mut self.playback)
        };
        if *self.published.borrow() != self.playback {
            self.published.send_replace(self.playback.clone());
        }
    }
}
