//! Reads keys, clicks, pastes and resizes on a thread of their own.

use std::{
    io, thread,
    time::{Duration, Instant},
};

use crossterm::event::{self, Event, KeyCode, MouseEvent, MouseEventKind};
use tokio::sync::mpsc;

use super::{escape, has_hung_up};

/// The number of input events that can be queued while a frame is drawn. It is more than anyone types in the 33 ms of a
/// frame, and a paste is a single event.
const EVENT_QUEUE_CAPACITY: usize = 64;

/// How often to check for a hangup, or for the end of the explorer. A poll that outlasts the explorer swallows the next
/// line that is typed for the shell, so it must end before anyone can type one.
///
/// crossterm rounds the remaining time down to whole milliseconds, and busy-waits for the rest. Without the extra
/// 0.1 ms, each poll would sleep for 99 ms and spin for almost 1 ms.
const POLL_INTERVAL: Duration = Duration::from_micros(100_100);

/// The longest pause between two characters of one escape sequence.
const ESCAPE_SEQUENCE_TIMEOUT: Duration = Duration::from_millis(20);

/// A click this soon after the window has gained the focus is what focused it. Terminals report both within a few
/// milliseconds.
const FOCUS_CLICK_TIMEOUT: Duration = Duration::from_millis(150);

/// Spawns a thread that reads keys, pastes and resizes, and returns the receiver for these events.
///
/// # Errors
/// Returns an error if the thread cannot be spawned.
pub fn spawn_event_reader() -> io::Result<mpsc::Receiver<Event>> {
    let (sender, receiver) = mpsc::channel(EVENT_QUEUE_CAPACITY);
    thread::Builder::new().name("keys".to_owned()).spawn(move || forward_events(&sender))?;
    Ok(receiver)
}

/// Forwards input events until the receiver is dropped or the terminal hangs up.
fn forward_events(sender: &mpsc::Sender<Event>) {
    let mut focus_clicks = FocusClickFilter::default();
    // This polls with a timeout, because a blocking read never returns after a hangup.
    while let Ok(has_event) = event::poll(POLL_INTERVAL) {
        // Once the explorer has closed, input belongs to the next one, e.g. that of the next lesson.
        if sender.is_closed() {
            return;
        }

        if has_event {
            let Ok(event) = event::read() else { return };
            let is_escape = matches!(event, Event::Key(key) if key.code == KeyCode::Esc);
            let events =
                if is_escape && cfg!(unix) { escape::read_after_escape(read_immediate_event) } else { vec![event] };
            for event in events {
                if focus_clicks.accepts(&event, Instant::now()) && sender.blocking_send(event).is_err() {
                    return;
                }
            }
        } else if has_hung_up() {
            return;
        }
    }
}

/// Returns the next event if it follows sooner than anyone can type.
fn read_immediate_event() -> Option<Event> {
    if event::poll(ESCAPE_SEQUENCE_TIMEOUT).ok()? { event::read().ok() } else { None }
}

/// Recognizes the click that focuses the window, which is not meant for whatever it lands on.
#[derive(Default)]
struct FocusClickFilter {
    focused_at: Option<Instant>,
}

impl FocusClickFilter {
    fn accepts(&mut self, event: &Event, now: Instant) -> bool {
        match event {
            Event::FocusGained => {
                self.focused_at = Some(now);
                true
            }
            Event::Mouse(MouseEvent { kind: MouseEventKind::Down(_), .. }) => {
                self.focused_at.take().is_none_or(|focused_at| now - focused_at > FOCUS_CLICK_TIMEOUT)
            }
            _ => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use crossterm::event::{KeyModifiers, MouseButton};

    use super::*;

    #[test]
    fn only_the_first_press_right_after_the_focus_is_dropped() {
        let mouse = |kind| Event::Mouse(MouseEvent { kind, column: 0, row: 0, modifiers: KeyModifiers::NONE });
        let press = mouse(MouseEventKind::Down(MouseButton::Left));
        let start = Instant::now();
        let mut filter = FocusClickFilter::default();
        for (millis, event, is_accepted) in [
            (0, &Event::FocusGained, true),
            (1, &mouse(MouseEventKind::ScrollDown), true),
            (3, &press, false),
            (100, &press, true),
            (1_000, &Event::FocusGained, true),
            (1_200, &press, true),
        ] {
            assert_eq!(filter.accepts(event, start + Duration::from_millis(millis)), is_accepted, "at {millis} ms");
        }
    }
}
