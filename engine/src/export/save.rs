//! Writes the files of the `export` and `screen` commands.

use std::path::Path;

use super::has_extension;
use crate::{
    command::ScreenFormat,
    dht::plain_error_message,
    files::{self, DEFAULT_FILE_MODE, PRIVATE_FILE_MODE},
};

/// File extensions of binary formats, under which text must not be saved.
const BINARY_EXTENSIONS: [&str; 21] = [
    "png", "jpg", "jpeg", "gif", "bmp", "webp", "avif", "heic", "tif", "tiff", "ico", "pdf", "ps", "eps", "svgz",
    "xls", "xlsx", "ods", "gz", "zst", "zip",
];

/// The formats that `export` supports, as listed in its error message.
const EXPORT_FORMATS_HINT: &str = ".json, .csv or .dot";
/// The formats that `screen` supports, with advice for slide programs that cannot import SVG.
const SCREEN_FORMATS_HINT: &str = ".svg or .txt. To convert an SVG, use `rsvg-convert -o x.png x.svg` or a browser";

/// Produces the contents of the files, from whatever the caller is showing.
#[derive(Clone, Copy)]
pub struct Renderers<'a> {
    pub document: &'a DocumentRenderer<'a>,
    pub screen: &'a dyn Fn(ScreenFormat) -> String,
}

/// Renders the document to export to a path, optionally with recent events as JSON Lines. The error is a message for
/// the user.
pub type DocumentRenderer<'a> = dyn Fn(&Path, Option<&str>) -> Result<String, String> + 'a;

impl Renderers<'_> {
    /// Runs `export`, and returns its result.
    pub(crate) fn save_document(self, path: &Path, recent_events: Option<&str>) -> Result<String, String> {
        check_extension("export", path, EXPORT_FORMATS_HINT)?;
        let document = (self.document)(path, recent_events)?;
        let has_values = !has_extension(path, "csv") && !has_extension(path, "dot");
        let saved = save("export", path, &document, if has_values { PRIVATE_FILE_MODE } else { DEFAULT_FILE_MODE })?;
        if has_values && !has_extension(path, "json") {
            return Ok(format!("{saved} as JSON. To save what the screen shows, use `screen`"));
        }
        Ok(saved)
    }

    /// Runs `screen`, and returns its result.
    pub(crate) fn save_screen(self, path: &Path, format: ScreenFormat) -> Result<String, String> {
        check_extension("screen", path, SCREEN_FORMATS_HINT)?;
        save("screen", path, &(self.screen)(format), DEFAULT_FILE_MODE)
    }
}

/// Rejects a path that has the extension of a binary format.
fn check_extension(command: &str, path: &Path, supported: &str) -> Result<(), String> {
    let Some(extension) = path.extension() else { return Ok(()) };
    if BINARY_EXTENSIONS.iter().any(|binary| extension.eq_ignore_ascii_case(binary)) {
        return Err(format!(
            "{command}: {} not saved: this format is not supported. Use a name that ends in {supported}",
            path.display()
        ));
    }
    Ok(())
}

/// Replaces the file at `path`, or creates it with `mode`, and returns the result of the command.
fn save(command: &str, path: &Path, contents: &str, mode: u32) -> Result<String, String> {
    files::replace(path, contents.as_bytes(), mode)
        .map_err(|error| format!("{command}: cannot write {}: {}", path.display(), plain_error_message(&error)))?;
    Ok(format!("{command}: saved {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn export_names_its_format_unless_the_extension_does() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let renderers = Renderers { document: &|_, _| Ok("{}".to_owned()), screen: &|_| String::new() };
        for (name, is_explained) in [("chart.txt", true), ("chart", true), ("chart.JSON", false), ("chart.csv", false)]
        {
            let result = renderers.save_document(&dir.path().join(name), None).expect("the file can be written");
            assert_eq!(result.contains("as JSON") && result.contains("`screen`"), is_explained, "{result}");
        }
    }
}
