//! Generates the man page from the command-line definitions.

use std::io;

use clap::{Arg, Command, CommandFactory as _};
use clap_mangen::Man;

use super::{Arguments, help::PROGRAM_ABOUT};

/// The hand-written sections that follow the generated ones.
const EXTRA_SECTIONS: &str = include_str!("../../assets/man.roff");

/// Renders the man page as roff, with a section for each subcommand.
pub(super) fn render() -> String {
    let program = Arguments::command();
    // `whatis` shows the NAME section, which must be a single line.
    let (summary, description) = PROGRAM_ABOUT.split_once("\n\n").unwrap_or((PROGRAM_ABOUT, ""));
    let mut page = render_to_string(&program.clone().about(summary).long_about(description), |man, buffer| {
        man.render_title(buffer)?;
        man.render_name_section(buffer)?;
        buffer.extend_from_slice(b".SH SYNOPSIS\n\\fBkadscope\\fR [\\fIOPTIONS\\fR] [\\fICOMMAND\\fR]\n");
        man.render_description_section(buffer)
    });
    page.push_str(".SH OPTIONS\n");
    page.push_str(&render_options(&program));

    for subcommand in program.get_subcommands() {
        page.push_str(&render_subcommand(subcommand, &program));
    }
    page.push_str(EXTRA_SECTIONS);
    page
}

/// Renders the section for a subcommand, without the options that it shares with the top-level command.
fn render_subcommand(subcommand: &Command, program: &Command) -> String {
    let mut command = subcommand.clone().disable_help_flag(true);
    for id in program.get_arguments().map(Arg::get_id) {
        if command.get_arguments().any(|arg| arg.get_id() == id) {
            command = command.mut_arg(id, |arg| arg.hide(true));
        }
    }

    let name = subcommand.get_name().to_uppercase();
    let about = subcommand.get_about().cloned().unwrap_or_default();
    let usage = render_usage(&command);
    let options = render_options(&command);

    format!(".SH KADSCOPE {name}\n{about}.\n.PP\n{usage}\n{options}")
}

/// Renders the options of a command without a section title. Each heading of `--help` becomes a subsection.
fn render_options(command: &Command) -> String {
    let options = render_to_string(command, |man, buffer| man.render_options_section(buffer));
    options.replace(".SH OPTIONS\n", "").replace(".SH ", ".SS ")
}

/// Renders the usage line of a subcommand without its leading label.
fn render_usage(subcommand: &Command) -> String {
    let bin_name = format!("kadscope {}", subcommand.get_name());
    let line = subcommand.clone().bin_name(bin_name).render_usage().to_string();
    line.split_once(' ').map_or_else(String::new, |(_label, usage)| usage.replace('-', "\\-"))
}

fn render_to_string(command: &Command, render: impl FnOnce(&Man, &mut Vec<u8>) -> io::Result<()>) -> String {
    let mut buffer = Vec::new();
    // Writing to a `Vec` cannot fail.
    let _ = render(&Man::new(command.clone()), &mut buffer);
    String::from_utf8_lossy(&buffer).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn man_page_has_all_arguments() {
        let text = render().replace("\\-", "-").to_lowercase();
        for word in ["inspect", "replay", "disjoint-paths", "expert"] {
            assert!(text.contains(word), "{word} is missing in {text}");
        }
    }
}
