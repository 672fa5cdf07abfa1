//! The inputs and outputs of the UI. `keymap` translates keys into actions, and [`Ui::update`](super::Ui::update)
//! applies them.

use tui_input::InputRequest;

use super::{ChartStatus, Page, PagePlace, Pane, Row, ScrollOffsets, Source, View, status_message::StatusMessage};
use crate::script::Outline;
use kadscope_engine::{
    command::Command,
    dht::{PeerId, QueryId, Timestamp},
    event::CommandId,
    replay::PlayerCommand,
    session::UnfinishedWrites,
};

/// A user input, timer tick or report from the app that changes the UI state.
#[derive(Clone, PartialEq, Debug)]
pub enum Action {
    /// Edit the filter or the history search if one is active, and otherwise the command line.
    Edit(InputRequest),
    /// Insert text. Any further lines are queued until the line before them is submitted.
    Paste(String),
    /// Run the command line, confirm the filter, or accept the result of the history search.
    Submit,
    /// Show the previous line of the history.
    HistoryPrevious,
    /// Show the next line of the history.
    HistoryNext,
    /// Start a history search, or move to an older match.
    SearchHistory,
    /// Complete the word under the cursor, or cycle to the next candidate.
    Complete,
    /// Cycle to the previous completion candidate.
    CompletePrevious,
    /// Focus the prompt without closing any pages.
    FocusPrompt,
    /// Run the command that the script suggests, or advance its query by one step.
    AdvanceScript,
    /// Copy the script's suggested command into the prompt for editing.
    EditScriptLine,
    /// Continue work that needs no input, such as a script. This is sent periodically.
    Tick,
    /// Focus the top page, or the pane if no page is open.
    FocusPane,
    NextPane,
    PreviousPane,
    /// Move the selection down by this many rows, or up if negative.
    Move(i32),
    /// Move the selection down by this many pages, or up if negative.
    MovePage(i32),
    /// Select the first row.
    SelectFirst,
    /// Select the last row.
    SelectLast,
    /// Open the selected row.
    Open,
    /// Close the innermost page, bucket, filter or zoom. If nothing is open, return to the prompt.
    Back,
    /// Toggle between showing one pane and showing all panes.
    ToggleZoom,
    /// Show the next view of the followed lookup, the demo network or the requests.
    NextView,
    /// Start or resume typing a filter.
    Filter,
    /// Copy the selection to the clipboard.
    Copy,
    /// Freeze or unfreeze the screen. The node keeps running.
    ToggleFreeze,
    /// Pause or resume this node's queries.
    TogglePause,
    /// Advance paused queries by one step.
    Step,
    Replay(PlayerCommand),
    /// Insert `jump` into the prompt, so that the user can add a time.
    JumpTo,
    Help,
    /// Open the overlay that explains the focused pane or page. If the overlay is already open, open the glossary.
    Explain,
    Click(ClickTarget),
    /// Scroll down by this many rows, or up if negative.
    Scroll(ClickTarget, i32),
    ShowView(View),
    /// Sort the focused list by the next column.
    SortByNextColumn,
    /// Reverse the sort order.
    ReverseSort,
    /// Say how to select and paste text while the mouse is captured.
    ExplainMouse,
    Redraw,
    /// Suspend the program, as Ctrl-Z does.
    Suspend,
    /// Clear the current input, or quit if it is empty.
    ClearOrQuit,
    /// Quit. If that would discard a demo network or stop a recording, the user must press the key again to confirm.
    Quit,
    App(AppAction),
}

/// A change that comes from the app rather than from the user. Unlike input, it does not implicitly clear the status
/// message or cancel a pending confirmation.
#[derive(Clone, PartialEq, Debug)]
pub enum AppAction {
    /// Replace or clear the status message.
    SetStatus(Option<StatusMessage>),
    /// Report a new playback position, or a change in the connection to a remote node.
    SetSource(Source),
    /// Report whether events are being recorded.
    SetRecording { is_recording: bool },
    /// Set or clear the notice that says why a queued command has not started yet.
    SetWaitingNotice(Option<String>),
    /// Report the writes that the node in this process has not finished.
    ReportWrites(UnfinishedWrites),
    /// Report the ID of a command that has just been submitted.
    ReportCommand(Box<Command>, CommandId),
    /// Play a script from its start.
    PlayScript(Box<Outline>),
    /// Report which of a script's steps is displayed.
    SetReviewPosition(ReviewPosition),
    /// Open and focus a page, without selecting any of its rows.
    OpenPage(Page),
    /// Limit how far the top page is scrolled. Only a drawn frame reveals how long the page is.
    ClampScroll { max_scroll: u16 },
    /// Remember which entry of the top page the last frame began with.
    ReportPagePlace(PagePlace),
    /// Limit the scroll offset of each area to the maximum that the last frame could show.
    ClampAreaScroll(ScrollOffsets),
    /// Report whether the last frame had the chart.
    ReportChart(ChartStatus),
    /// Report whether the last frame showed one pane at a time.
    ReportLayout { has_tabs: bool },
    /// Report that a clipboard program has accepted the text that was copied last.
    ConfirmCopy,
    /// Discard the command line.
    ClearPrompt,
}

impl From<AppAction> for Action {
    fn from(action: AppAction) -> Self {
        Self::App(action)
    }
}

/// The position of the displayed step among the script's past steps, which the user can review with Page Up.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ReviewPosition {
    pub has_previous: bool,
    /// How many steps the user has gone back. This is 0 while the current step is displayed.
    pub steps_back: usize,
}

/// Work that the app must do in response to an [`Action`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Run a command outside the UI.
    Run {
        /// The command as typed.
        line: String,
        command: Command,
    },
    /// Resume the queries that a script has paused, so that they do not block the command that follows.
    ResumeQueries,
    /// Append a line to the history file.
    SaveToHistory(String),
    Play(PlayerCommand),
    /// Put this text on the clipboard.
    Copy(String),
    /// Switch to the named theme, or list the themes if no name is given.
    SetTheme(Option<String>),
    /// Receive clicks and scrolling.
    CaptureMouse,
    /// Leave clicks and scrolling to the terminal.
    ReleaseMouse,
    /// Redraw the whole screen.
    Redraw,
    /// Stop the process until the shell continues it.
    Suspend,
    /// Shut down the current network and start the named lesson in a new one.
    StartLesson(&'static str),
    /// Shut down the current network, and play the tour or the current lesson in a fresh one.
    StartOver {
        is_tour: bool,
    },
    Quit,
    /// Quit without running the writes that have not started.
    DropWaitingWritesAndQuit,
}

impl Effect {
    /// Creates an effect that runs `command` as if the user had typed it.
    pub(super) fn from_command(command: Command) -> Self {
        Self::Run { line: command.to_string(), command }
    }
}

/// A clickable element. The view records the area of each target while drawing, and a click looks it up.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ClickTarget {
    Prompt,
    /// The completion candidate with this index.
    Candidate(usize),
    /// The completion menu, outside of any candidate.
    Menu,
    /// A truncated notice above the prompt. A click opens the log, which has the full text.
    CutNotice,
    /// An entry in the function key bar, or a title or preview that acts like its function key.
    View(View),
    /// A hint in the footer or on a script's card, identified by its key.
    KeyHint(&'static str),
    /// A point on the timeline of a recording.
    SeekBar(Timestamp),
    /// A pane, outside of any row.
    Pane(Pane),
    /// A row of a pane, with its screen line if the row is part of a list.
    Row(Pane, Row, Option<u16>),
    /// The diagram of a lookup, or a peer in it. A click opens the query's page and selects that peer.
    Lookup(QueryId, Option<PeerId>),
    /// The explanation of the selected peer, bucket or record.
    Detail,
    /// The overlay that `?` opens.
    Overlay,
    /// The open page, outside of any row.
    Page,
    /// A row of the open page, with its screen line if the row is part of a list.
    PageRow(Row, Option<u16>),
}
