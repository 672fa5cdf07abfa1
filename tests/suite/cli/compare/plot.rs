//! Tests of `compare --svg`.

use std::{fs, path::Path};

use super::RunOutput;
use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    process::{RunToEnd as _, command_args, kadscope, stderr_text, stdout_text},
};

/// Runs each combination once, and saves the plot to `path`, which may contain spaces.
fn run_with_plot(path: &Path, args: &str, commands: &[&str]) -> RunOutput {
    let output = kadscope()
        .args(["compare", "--runs", "1", "--svg"])
        .arg(path)
        .args(args.split(' '))
        .args(command_args(commands))
        .run_to_end()
        .expect("failed to run kadscope");
    RunOutput { exit_code: output.status.code(), stdout: stdout_text(&output), stderr: stderr_text(&output) }
}

fn plot(args: &str, commands: &[&str]) -> String {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("plot.svg");
    let output = run_with_plot(&path, args, commands);
    assert_eq!(output.exit_code, Some(0), "{output:?}");
    assert_contains(&output.stdout, "95% CI");
    fs::read_to_string(path).expect("failed to read the plot")
}

/// Returns each text between `prefix` and the next `terminator`.
fn texts_after<'a>(svg: &'a str, prefix: &str, terminator: char) -> Vec<&'a str> {
    svg.split(prefix).skip(1).filter_map(|rest| rest.split(terminator).next()).collect()
}

fn legend(svg: &str) -> Vec<&str> {
    texts_after(svg, r#"class="legend">"#, '<')
}

/// Returns the x coordinates of the error bars.
fn error_bar_positions(svg: &str) -> Vec<f64> {
    texts_after(svg, r#"class="interval" d="M"#, ' ').into_iter().map(|x| x.parse().expect(x)).collect()
}

/// Returns the y coordinate of each `x,y` pair.
fn y_coordinates(points: &str) -> Vec<&str> {
    points.split([' ', ',']).skip(1).step_by(2).collect()
}

#[test]
fn plot_has_a_line_for_each_other_setting() {
    let commands = ["kill random:{failed_nodes}%", "closest a"];

    let svg = plot("--demo 3 --k 2,4 --vary failed_nodes=100,0", &commands);

    assert_eq!(legend(&svg), ["k = 2", "k = 4"]);
    assert_contains(&svg, ">failed nodes (%)</text>");
    assert_contains(&svg, ">success rate of “closest” (%)</text>");
    assert_contains(&svg, ">Commands: kill random:{failed_nodes}%; closest a</text>");

    // Both lines fall from the top grid line to the bottom one.
    let grid_lines: Vec<&str> =
        svg.lines().filter(|line| line.contains("#e2e2e2")).filter_map(|line| line.split([' ', 'H']).nth(2)).collect();
    for line in &texts_after(&svg, r#"<polyline points=""#, '"')[..2] {
        assert_eq!(y_coordinates(line), [grid_lines[5], grid_lines[0]], "{svg}");
    }

    let mut positions = error_bar_positions(&svg);
    positions.sort_by(f64::total_cmp);
    assert_eq!(positions.len(), 4, "{svg}");
    assert!(positions.windows(2).all(|pair| pair[1] - pair[0] > 6.0), "error bars overlap: {positions:?}");
}

/// Returns the values of the first line's points, as a reader would take them from the y axis.
fn plotted_values(svg: &str) -> Vec<f64> {
    let parse = |text: &str| text.parse::<f64>().expect(text);
    let top_label = parse(texts_after(svg, r#"text-anchor="end">"#, '<').last().expect("the axis should have labels"));
    let grid_lines = svg.lines().filter(|line| line.contains("#e2e2e2"));
    let grid: Vec<f64> = grid_lines.filter_map(|line| line.split([' ', 'H']).nth(2)).map(parse).collect();
    let bottom = grid[0];
    let top = grid[grid.len() - 1];

    let points = y_coordinates(texts_after(svg, r#"<polyline points=""#, '"')[0]);
    points.into_iter().map(|y| (bottom - parse(y)) / (bottom - top) * top_label).collect()
}

#[test]
fn y_axis_shows_the_chosen_measurement() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("plot.svg");
    for (metric, field, title) in [
        ("hops", "steps", ">mean hops of “closest”<"),
        ("requests", "requests", ">mean requests of “closest”<"),
        ("time", "median_ms", ">median time of “closest” (ms)<"),
    ] {
        let output = run_with_plot(&path, &format!("--demo 3,60 --k 2 --json --plot {metric}"), &["closest a"]);
        assert_eq!(output.exit_code, Some(0), "{output:?}");
        let svg = fs::read_to_string(&path).expect("failed to read the plot");
        assert_contains(&svg, title);

        let plotted = plotted_values(&svg);
        assert_eq!(plotted.len(), 2, "{svg}");
        let tolerance = plotted[0].max(plotted[1]) / 500.0;
        for (row, value) in output.stdout.lines().zip(plotted) {
            let row: serde_json::Value = serde_json::from_str(row).expect("a row should be JSON");
            let measured = row[field].as_f64().expect("the field should be a number");
            assert!((value - measured).abs() <= tolerance, "{metric}: {measured} is plotted at {value}");
        }
    }
}

#[test]
fn plot_option_needs_a_file() {
    let output = kadscope().args(["compare", "--plot", "hops", "-c", "closest a"]).run_to_end();
    let output = output.expect("failed to run kadscope");

    assert_eq!(output.status.code(), Some(2));
    assert_contains(&stderr_text(&output), "--svg <FILE>");
}

#[test]
fn numbers_and_durations_are_drawn_to_scale() {
    for (values, expected_ratio, is_logarithmic) in
        [("10,20,50", 3.0, false), ("10%,20%,50%", 3.0, false), ("0,500ms,2s", 3.0, false), ("1,10,100", 1.0, true)]
    {
        let svg = plot(&format!("--demo 2 --vary x={values}"), &["put a {x}"]);

        let positions = error_bar_positions(&svg);
        let ratio = (positions[2] - positions[1]) / (positions[1] - positions[0]);
        assert!((ratio - expected_ratio).abs() < 0.01, "{values}: {positions:?}");
        assert_eq!(svg.contains("log scale"), is_logarithmic, "{values}");
    }
}

#[test]
fn other_values_are_unconnected_categories_and_stay_text() {
    let svg = plot("--demo 2 --vary x=<b>,a&b --vary y=</text>,NaN", &["put a {x}{y}<c>"]);

    assert_contains(&svg, ">&lt;b&gt;</text>");
    assert_contains(&svg, ">a&amp;b</text>");
    assert_eq!(legend(&svg), ["y = &lt;/text&gt;", "y = NaN"]);
    assert_not_contains(&svg, "<b>");
    assert_not_contains(&svg, "<c>");
    assert_not_contains(&svg, "<polyline");
}

#[test]
fn crowded_labels_are_left_out_evenly() {
    let values: Vec<String> = (0..=100).step_by(5).map(|value| value.to_string()).collect();

    let svg = plot(&format!("--demo 1 --vary x={}", values.join(",")), &["put a {x}"]);

    let labels = texts_after(&svg, r#"text-anchor="middle">"#, '<');
    assert_eq!(labels, ["0", "10", "20", "30", "40", "50", "60", "70", "80", "90", "100"]);
}

#[test]
fn single_value_is_one_point() {
    let svg = plot("--demo 2 --vary x=5", &["put a {x}"]);

    assert_eq!(error_bar_positions(&svg).len(), 1, "{svg}");
    assert_contains(&svg, ">x</text>");
    assert_contains(&svg, ">Setup: 2 nodes, k = 20, α = 3; 1 run per point</text>");
    assert_not_contains(&svg, "NaN");
    assert_not_contains(&svg, "legend");
}

#[test]
fn option_is_the_x_axis_if_no_variable_has_several_values() {
    let svg = plot("--demo 2 --k 1,2,4", &["closest a"]);

    assert_contains(&svg, ">bucket size k</text>");
    assert_eq!(svg.matches("<polyline").count(), 1, "the default alpha should not split the line:\n{svg}");
}

#[test]
fn plot_that_cannot_be_made_is_refused_before_any_run() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let record_command = format!("record '{}'", dir.path().join("runs.jsonl").display());

    for (path, args, expected) in [
        ("missing/plot.svg", "--demo 2", "pass another file to --svg"),
        (".", "--demo 2", "pass another file to --svg"),
        ("plot.svg", "--demo 2,3 --k 4,5,6 --alpha 1,2,3 --vary x=1,2", "would have 18 lines"),
    ] {
        let output = run_with_plot(&dir.path().join(path), args, &[&record_command, "put a {x}"]);

        assert_eq!(output.exit_code, Some(2), "{output:?}");
        assert_contains(&output.stderr, expected);
        assert_eq!(fs::read_dir(&dir).expect("failed to list the temp dir").count(), 0, "{path}");
    }
}

#[test]
fn no_file_is_changed_without_results() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let existing = dir.path().join("existing.svg");
    let new = dir.path().join("new.svg");
    fs::write(&existing, "old").expect("failed to write the file");

    for path in [&existing, &new] {
        let output = run_with_plot(path, "--demo 2", &["kill random:9", "get a"]);
        assert_eq!(output.exit_code, Some(1), "{output:?}");
        assert_contains(&output.stderr, "there are no results to plot");
    }

    assert_eq!(fs::read_to_string(&existing).expect("failed to read the file"), "old");
    assert!(!new.exists(), "an empty file was left behind");
}
