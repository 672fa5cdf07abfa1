//! Renders screens and lectures without a terminal: as text, SVG or HTML.

pub(super) mod capture;
pub mod html;
pub(super) mod svg;
