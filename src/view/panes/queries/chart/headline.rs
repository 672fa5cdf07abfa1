//! The lines above the chart: a query with its answer and its figures, or else what the tree shows.
//!
//! ```text
//! get color → “blue”  on 4 peers · 3 hops · 9 asked · 2 down
//! ```

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{feature::Omissions, groups::question, referrals::is_asked};
use crate::view::{
    Scene,
    diagrams::{
        lookup::{
            self,
            narration::{self, Narration},
        },
        map::{Lane, Leaves},
    },
    panes::queries::idle,
    widgets::{
        line::{self, Part, part},
        names::{self, MAX_NAMED},
        text,
    },
};
use kadscope_engine::{
    dht::{Kind, PeerId},
    format::{format_peer_count, lowercase_first, pluralize},
    state::{
        Query,
        log::Round,
        queries::query::{RequestReport, Response, Stage},
    },
};

const MAX_LINES: usize = 3;
const MAX_NAMED_HOLDERS: usize = 2;
const GAP: &str = "  ";
const SEPARATOR: &str = " · ";
/// The columns of the figures that say what the rows leave out, as in "11 asked, 3 shown".
const OMISSIONS_WIDTH: usize = 17;
const MIN_EVENT_WIDTH: usize = 26;

pub(super) struct Headline<'a> {
    scene: &'a Scene<'a>,
    leaves: &'a Leaves<'a>,
    width: usize,
    /// The query, if the headline is about one.
    pub(super) query: Option<&'a Query>,
    /// The question and the answer. The figures follow on the last of these lines.
    lead: Vec<Line<'static>>,
    /// Where the value is, if the answer leaves that to the figures.
    holders: Vec<PeerId>,
    remarks: Vec<Line<'static>>,
}

impl<'a> Headline<'a> {
    /// Creates a headline that fills up to `least_height` lines with further sentences.
    pub(super) fn new(
        scene: &'a Scene<'a>,
        query: Option<&'a Query>,
        leaves: &'a Leaves<'a>,
        width: usize,
        least_height: usize,
    ) -> Self {
        let mut headline =
            Self { scene, leaves, width, query: None, lead: Vec::new(), holders: Vec::new(), remarks: Vec::new() };
        if let Some((query, narration)) = query.and_then(|query| Some((query, narrate(scene, query, leaves)?))) {
            headline.tell_query(query, narration, least_height);
        } else {
            // Where no command can be typed, the hint would say "No queries yet" above requests.
            let has_hint = query.is_none() && !scene.knows_all_nodes() && scene.suggests_commands();
            headline.tell_tree(has_hint, least_height);
        }
        let missing = least_height.saturating_sub(headline.height());
        headline.remarks.extend(vec![Line::default(); missing]);
        headline
    }

    pub(super) fn height(&self) -> usize {
        self.lead.len() + self.remarks.len()
    }

    fn tell_tree(&mut self, has_hint: bool, least_height: usize) {
        let Self { scene, leaves, width, .. } = *self;
        let answer = Span::styled(with_own_name(scene, &leaves.answer.headline), scene.theme.strong);
        let essential = [answer].into_iter().chain(self.describe_age()).collect();
        if has_hint {
            self.lead = wrap(essential, Vec::new(), width, 1);
            self.remarks = line::wrap(&idle::hint(scene).spans(scene, Style::new()), width, 1);
        } else {
            self.lead =
                wrap(essential, vec![Span::raw(with_own_name(scene, &leaves.answer.explanation))], width, least_height);
        }
    }

    fn tell_query(&mut self, query: &'a Query, Narration { result, mut remarks }: Narration, least_height: usize) {
        let Self { scene, leaves, width, .. } = *self;
        let theme = scene.theme;
        self.query = Some(query);
        let asker = own_name(scene).map_or_default(|name| format!("{name}: "));
        let mut lead = vec![Span::styled(asker + &question(scene, query, width / 4), theme.strong)];
        let deed = if query.kind.is_provide() { "announced" } else { "stored" };
        let answer = match narration::plain_result(scene, query, width / 3) {
            Some((value, holders)) => {
                self.holders = holders;
                Some(Span::styled(value.unwrap_or_else(|| deed.to_owned()), theme.mark.patch(theme.strong)))
            }
            None => result.map(|result| Span::styled(as_clause(query, &result.content), result.style)),
        };
        lead.extend(answer.into_iter().flat_map(|answer| [Span::styled(" → ", theme.strong), answer]));
        self.lead = line::wrap(&lead, width, MAX_LINES);
        if self.reserved_width(query) > self.room_for_figures() {
            self.lead.push(Line::default());
        }

        // The rows tell how a query runs and why it has ended, unless something is wrong or the user takes its steps.
        let is_stepped = query.finished.is_none() && scene.state.paused.is_some();
        let is_told = |remark: &mut Span| remark.style == Style::new() && !is_stepped;
        let further: Vec<Span> = remarks.extract_if(.., is_told).collect();
        let further = if leaves.has_piles() && query.is_successful() { Vec::new() } else { further };
        // The figures say whom the query waits for.
        if query.finished.is_none() && query.reports().any(|request| is_awaited(&request)) {
            remarks.retain(|remark| remark.style != theme.strong);
        }
        remarks.extend(self.describe_age());
        self.remarks = wrap(remarks, further, width, least_height.saturating_sub(self.lead.len()));
        self.remarks.truncate((MAX_LINES + 1).saturating_sub(self.lead.len()));
    }

    fn describe_age(&self) -> Option<Span<'static>> {
        let age = text::format_age(self.leaves.holders()?.stale_since()?, self.scene.now)?;
        Some(Span::styled(format!("Gray leaves are {age} old."), self.scene.theme.quiet))
    }

    fn gap(&self) -> &'static str {
        match self.query {
            _ if self.lead.last().map_or(0, Line::width) == 0 => "",
            // "stored on 4 peers" is one phrase.
            Some(query) if query.kind.stores() && !self.holders.is_empty() => " ",
            _ => GAP,
        }
    }

    fn room_for_figures(&self) -> usize {
        self.width.saturating_sub(self.lead.last().map_or(0, Line::width) + self.gap().len())
    }

    /// Returns the columns of the figures that must not be dropped. They are known before the rows are.
    fn reserved_width(&self, query: &Query) -> usize {
        let running = self.scene.state.queries.running_count().saturating_sub(query.finished.is_none().into());
        let omissions =
            Omissions { running: if self.leaves.has_piles() { running } else { 0 }, ..Omissions::default() };
        essential_width(&self.figures(query, &omissions)) + if self.leaves.has_piles() { OMISSIONS_WIDTH } else { 0 }
    }

    fn figures(&self, query: &Query, omissions: &Omissions) -> Vec<Part> {
        let Self { scene, leaves, .. } = *self;
        let theme = scene.theme;
        let requests: Vec<RequestReport> = query.reports().filter(is_asked).collect();
        let mut figures = Vec::from_iter(self.describe_holders().map(|place| part(2, place, theme.quiet)));
        let holders_width: usize = figures.iter().map(Part::width).sum();
        let wait_index = figures.len();

        let hop_of =
            |request: &RequestReport| if let Stage::Hop(hop) = request.stage { Some(usize::from(hop)) } else { None };
        let asked = requests.iter().filter_map(hop_of).count();
        let hops = requests.iter().filter_map(hop_of).max().unwrap_or(0);
        if hops > usize::from(!leaves.has_piles()) && query.finished.is_some() {
            figures.push(part(4, pluralize(hops, "hop"), theme.quiet));
        }
        let asked_index = figures.len();
        if omissions.shown.is_none() && asked > 0 && (hops > 1 || leaves.has_piles()) {
            figures.push(part(3, format!("{asked} asked"), theme.quiet));
        }

        let failed: Vec<PeerId> =
            requests.iter().filter(|request| request.has_failed()).map(|request| request.to).collect();
        if !failed.is_empty() {
            let word = if failed.iter().all(|peer| scene.is_stopped(peer)) { "down" } else { "failed" };
            figures.push(part(0, format!("{} {word}", failed.len()), theme.bad));
        }
        if omissions.running > 0 {
            figures.push(part(0, format!("{} more running", omissions.running), theme.active));
        }
        if let Some(shown) = omissions.shown {
            let long = format!("{asked} asked, {shown} shown");
            let needed = holders_width + text::width(SEPARATOR) + long.len() + essential_width(&figures);
            let fits = query.finished.is_some() && needed <= self.room_for_figures();
            let words = if fits { long } else { format!("{shown} of {asked} shown") };
            figures.insert(asked_index, part(0, words, theme.quiet));
        }
        let room = self.room_for_figures().saturating_sub(essential_width(&figures));
        if let Some(wait) = self.describe_wait(query, &requests, room) {
            figures.insert(wait_index, part(1, wait, theme.active));
        }
        figures
    }

    /// In a small network, a few holders are named.
    fn describe_holders(&self) -> Option<String> {
        let own = self.scene.state.session.peer;
        let peer_count = self.holders.iter().filter(|holder| **holder != own).count();
        let on = if self.query?.kind.is_provide() { "to" } else { "on" };
        let counted = match peer_count {
            0 if self.holders.is_empty() => return None,
            0 => "on this node".to_owned(),
            _ if self.holders.contains(&own) && !self.leaves.has_piles() => {
                let is_holder = |lane: &Lane| lane.node.is_some_and(|node| self.holders.contains(&node));
                let all = if peer_count > 2 && self.leaves.lanes().iter().all(is_holder) { "all " } else { "" };
                format!("here and on {all}{}", format_peer_count(peer_count))
            }
            _ => format!("{on} {}", format_peer_count(peer_count)),
        };
        let named = format!("{on} {}", text::escape(&names::with_this_node(self.scene, &self.holders, "this node")));
        let has_names = !self.leaves.has_piles() && peer_count <= MAX_NAMED_HOLDERS;
        let named = with_own_name(self.scene, &named);
        let counted = if self.scene.demo.own.exist() {
            format!("{on} {}", pluralize(self.holders.len(), "node"))
        } else {
            counted
        };
        Some(if has_names && text::width(&named) <= self.room_for_figures() { named } else { counted })
    }

    /// Says whom a running query waits for, in at most `width` columns if that is possible.
    fn describe_wait(&self, query: &Query, requests: &[RequestReport], width: usize) -> Option<String> {
        if query.finished.is_some() {
            return None;
        }
        let awaited: Vec<&RequestReport> = requests.iter().filter(|request| is_awaited(request)).collect();
        let Some(oldest) = awaited.first() else {
            return Some(if self.scene.state.paused.is_some() { "paused" } else { "running" }.to_owned());
        };
        let waiting = match self.scene.now.since(oldest.started_at).as_secs() {
            0 => "waiting".to_owned(),
            seconds => format!("waiting {seconds} s"),
        };
        let names: Vec<String> = awaited.iter().map(|request| self.leaves.name(&request.to)).collect();
        let with_names = |count: usize| match names.len() - count {
            0 => format!("{waiting} for {}", names.join(", ")),
            more => format!("{waiting} for {} and {more} more", names[..count].join(", ")),
        };
        let wordings = (1..=names.len().min(MAX_NAMED)).rev().map(with_names);
        let shortest = format!("{waiting} for {}…", names[0]);
        Some(wordings.chain([shortest]).find(|words| text::width(words) <= width).unwrap_or(waiting))
    }

    pub(super) fn lines(self, omissions: &Omissions) -> Vec<Line<'static>> {
        let quiet = self.scene.theme.quiet;
        let mut ending = Line::default();
        if let Some(query) = self.query {
            let mut figures = self.figures(query, omissions);
            figures.retain(|figure| figure.expendability == 0 || figure.width() <= self.room_for_figures());
            let figures = line::fit(figures, &Span::styled(SEPARATOR, quiet), self.room_for_figures());
            // Without its peers, "stored" would run into the next figure.
            let has_holders = self.describe_holders().is_some_and(|place| figures.to_string().starts_with(&place));
            let gap = if has_holders || self.gap().is_empty() { self.gap() } else { GAP };
            ending = Line::from_iter([Span::raw(gap)].into_iter().chain(figures.spans));
        }
        let room = (self.room_for_figures() + self.gap().len()).saturating_sub(ending.width());
        if let Some((when, title)) = omissions.event.as_ref().filter(|_| room >= MIN_EVENT_WIDTH) {
            let note = text::truncate(&format!("{when}: {title}"), room - 2).into_owned();
            ending.push_span(Span::raw(" ".repeat(room - text::width(&note))));
            ending.push_span(Span::styled(note, quiet));
        }

        let mut lines = self.lead;
        if let Some(last) = lines.last_mut() {
            last.spans.extend(ending.spans);
        }
        lines.extend(self.remarks);
        lines
    }
}

/// Returns the name of this node, if the user has several.
fn own_name(scene: &Scene) -> Option<String> {
    Some(text::escape(&scene.demo.own.get(&scene.state.session.peer)?.name).into_owned())
}

/// Among several nodes, none is "this node".
fn with_own_name(scene: &Scene, sentence: &str) -> String {
    let Some(name) = own_name(scene) else { return sentence.to_owned() };
    let sentence = sentence.replace("this node", &name).replace("This node", &name);
    sentence.replace("You provide", &format!("{name} provides")).replace("Your ", &format!("{name}'s "))
}

fn is_awaited(request: &RequestReport) -> bool {
    request.response == Response::Awaited && !request.is_cut_off
}

/// Returns the columns of the figures that are never dropped, with their separators.
fn essential_width(figures: &[Part]) -> usize {
    let essential = figures.iter().filter(|figure| figure.expendability == 0);
    essential.map(|figure| figure.width() + text::width(SEPARATOR)).sum()
}

/// Wraps the `essential` sentences, and adds `further` ones as long as all fit into as many lines, or into `height`.
fn wrap(
    mut essential: Vec<Span<'static>>,
    further: Vec<Span<'static>>,
    width: usize,
    height: usize,
) -> Vec<Line<'static>> {
    let lines = |sentences: &[Span<'static>], limit: usize| {
        let spans: Vec<Span> =
            sentences.iter().flat_map(|sentence| [Span::raw(" "), sentence.clone()]).skip(1).collect();
        if spans.is_empty() { Vec::new() } else { line::wrap(&spans, width, limit) }
    };
    let limit = lines(&essential, MAX_LINES).len().max(height);
    for sentence in further {
        essential.push(sentence);
        if lines(&essential, usize::MAX).len() > limit {
            essential.pop();
            break;
        }
    }
    lines(&essential, limit)
}

/// Lets a sentence follow the arrow. The name of a peer that was looked for keeps its case.
fn as_clause(query: &Query, sentence: &str) -> String {
    let clause = if query.target_peer.is_some() { sentence.to_owned() } else { lowercase_first(sentence) };
    if clause.contains(". ") { clause } else { clause.strip_suffix('.').unwrap_or(&clause).to_owned() }
}

/// Returns the sentences about a query, unless its result no longer holds. Why a store has failed always does.
fn narrate(scene: &Scene, query: &Query, leaves: &Leaves) -> Option<Narration> {
    let has_failed_to_store = query.kind.stores() && !query.is_successful();
    // Without a record, the tree has no sentence of its own, so the headline stays, and says that it is history.
    let is_news = |round: &Round| round.key == query.key && !round.is_routine();
    let has_news = query.finished.is_some_and(|end| scene.state.log.rounds_since(end).any(is_news));
    if !has_failed_to_store && query.kind != Kind::Closest && (has_news || lookup::is_outdated(scene, query, &[])) {
        return None;
    }
    let lookup = query.lookup()?;
    let closest = || lookup.closest_responders().map(|peer| peer.id);
    let has_names = query.kind == Kind::Closest && closest().count() <= MAX_NAMED;
    let names_closest = !has_names && leaves.brackets_other_than(closest());
    let Narration { result, remarks } = narration::narrate(&Scene { names_closest, ..*scene }, query, lookup);
    let escape = |span: Span| Span::styled(with_own_name(scene, &text::escape(&span.content)), span.style);
    Some(Narration { result: result.map(escape), remarks: remarks.into_iter().map(escape).collect() })
}
