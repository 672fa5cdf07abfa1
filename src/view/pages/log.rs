//! The log page: the facts about this node that the header has no room for, and all notices.

use crate::{
    report::key_names::notice_with_hint,
    ui::{Row, lists::orders::NoticeColumn},
    view::{
        Scene,
        widgets::{
            line, names,
            notice::{self, NoticeMark},
            page_writer::PageWriter,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{MAX_K, Mode},
    format::format_kind,
    state::notices::NoticeKind,
    time_of_day,
};

pub(crate) fn write(page: &mut PageWriter, scene: &Scene) {
    if scene.ui.active_filter().is_empty() {
        write_node_facts(page, scene);
    }
    let sort = scene.ui.orders().notices;
    page.heading(match (sort.column, sort.is_reversed) {
        (NoticeColumn::Time, false) => "Notices, newest first",
        (NoticeColumn::Time, true) => "Notices, oldest first",
        (NoticeColumn::Tone, false) => "Notices, problems first",
        (NoticeColumn::Tone, true) => "Notices, problems last",
    });

    let state = scene.state;
    let notices = scene.ui.log_rows(state, scene.demo);
    // Check every notice, because only some may have a time of day: a timestamp can be outside the range of the system
    // clock, which is small on Windows.
    let has_wall_clock = notices.iter().any(|notice| state.wall_clock_at(notice.at).is_some());
    let session_time_width = text::format_session_time(scene.now).len().max("0:00:00".len());
    let time_width = session_time_width + if has_wall_clock { "00:00:00  ".len() } else { 0 };
    let text_width = page.width.saturating_sub(time_width + 2);
    for notice in &notices {
        let wall_clock = state.wall_clock_at(notice.at).map_or_default(time_of_day::format_time);
        let time = format!("{wall_clock}{:>1$}  ", text::format_session_time(notice.at), time_width - wall_clock.len());
        let lines = notice::notice_lines(
            scene.theme,
            &names::render_result(scene, &notice_with_hint(&notice.kind, scene.state)),
            NoticeMark::new(scene.state, &notice.kind),
            text_width,
            usize::MAX,
        );
        page.row(Row::Notice(notice.number), line::hanging_indent(&time, time_width + 2, scene.theme.quiet, lines));
    }
    match scene.ui.active_filter() {
        _ if !notices.is_empty() => {}
        "" => page.paragraph("No notices yet."),
        filter => page.paragraph(&format!("No notice matches “{filter}”. Press Esc to clear the filter.")),
    }
}

fn write_node_facts(page: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    let session = &state.session;
    let mode = match session.mode {
        Mode::Server => "server",
        Mode::Client => "client (sends requests, but does not serve any)",
    };
    let uptime = text::format_uptime(scene.now).unwrap_or_else(|| "<1 min".to_owned());
    page.field("this node", &session.peer.to_base58());
    page.field("Kademlia", &format!("{} · {mode} · up {uptime}", session.protocol));

    if scene.knows_settings() {
        let caveat = if session.k == MAX_K { String::new() } else { format!(" ({MAX_K} in responses and bootstraps)") };
        let ttl = text::format_interval(session.record_ttl);
        let republish = text::format_interval(session.republish);
        page.field(
            "parameters",
            &format!("k {}{caveat} · α {} · TTL {ttl} · republish {republish}", session.k, session.alpha),
        );
    }
    page.list("listening on", &state.listen_addresses);
    if let Some(addresses) = &state.program.external_addresses {
        page.list("external addresses", addresses);
    }
}

pub(crate) fn write_notice(page: &mut PageWriter, scene: &Scene, number: u64) {
    let Some(notice) = scene.state.notices.get(number) else {
        return page.paragraph("This notice is too old and has been discarded.");
    };

    let date = scene.state.wall_clock_at(notice.at).map(|time| format!(", at {}", time_of_day::format_date_time(time)));
    page.field(
        "when",
        &format!("{} into the session{}", text::format_session_time(notice.at), date.unwrap_or_default()),
    );
    if let NoticeKind::QueryFinished { query, kind, target_name, .. } = &notice.kind {
        let target_name = names::render_result(scene, target_name);
        page.field("about", &format!("query {query}, {} {target_name} (press Enter to open it)", format_kind(*kind)));
    }
    page.blank_line();

    let message = names::render_result(scene, &notice_with_hint(&notice.kind, scene.state));
    page.add_entry(notice::notice_lines(
        scene.theme,
        &message,
        NoticeMark::new(scene.state, &notice.kind),
        page.width,
        usize::MAX,
    ));
}
