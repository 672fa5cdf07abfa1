//! Configures `learn --html`, which saves one lesson or the whole course as web pages.

use std::path::PathBuf;

use super::{
    DEFAULT_COMMAND_TIMEOUT, DEFAULT_READY_TIMEOUT, Demo, DemoSession, Options, Subcommands,
    options::{TOUR_K, TOUR_SEED},
    parse,
};
use crate::{
    app::{
        StartupScript,
        lecture::{Config, CourseConfig, PageOptions},
    },
    lessons,
    lifecycle::Error,
    view::export::html::course::Chapter,
};
use kadscope_engine::{data::LockOwner, session::RecordingOptions};

/// The seed of a lesson that has none, so that its page shows the same network each time it is saved.
const DEFAULT_SEED: u64 = 7;
const TOUR: Chapter = Chapter { name: "tour", summary: "2 minutes: how a value is stored, and how it is found again" };

impl Demo {
    /// Returns the settings for saving the lesson, or the tour if there is none.
    pub(super) fn into_page_config(
        mut self,
        mut page: PageOptions,
        options: Options,
        record: Option<RecordingOptions>,
    ) -> Result<Config, Error> {
        self.setup.seed.get_or_insert(DEFAULT_SEED);
        let user = LockOwner::current_process("kadscope learn", None);
        let DemoSession { session, opening, .. } = self.into_session(options, &user, &[])?;
        let script = opening.unwrap_or(StartupScript::Tour);

        if let StartupScript::Lesson(text) = script {
            let chapter = lesson_chapters().find(|chapter| lessons::script(chapter.name) == Some(text));
            page.title = page.title.or(chapter.as_ref().map(Chapter::title));
        }
        Ok(Config { session, script, page, record, ready: DEFAULT_READY_TIMEOUT, timeout: DEFAULT_COMMAND_TIMEOUT })
    }
}

fn lesson_chapters() -> impl Iterator<Item = Chapter> {
    lessons::summaries().map(|(name, summary)| Chapter { name, summary })
}

/// Returns the settings for saving the tour and all lessons to `directory`.
pub(super) fn course_config(directory: PathBuf) -> Result<CourseConfig, Error> {
    let page_config = |chapter: Chapter, args: &[&str]| {
        let arguments = parse(args, None).expect("the built-in scripts have valid options");
        let Some(Subcommands::Demo(demo)) = arguments.subcommand else { unreachable!("these arguments start a demo") };
        let page = PageOptions { path: directory.join(chapter.file_name()), title: Some(chapter.title()) };
        demo.into_page_config(page, arguments.options, None).map(|config| (chapter, config))
    };

    let mut pages =
        vec![page_config(TOUR, &["kadscope", "demo", "--k", &TOUR_K.to_string(), "--seed", &TOUR_SEED.to_string()])?];
    for chapter in lesson_chapters() {
        pages.push(page_config(chapter, &["kadscope", "learn", chapter.name])?);
    }
    Ok(CourseConfig { directory, pages })
}
