//! The dashboard in Chromium, over real nodes with real traffic. Each script starts its own; pictures of every screen are left in
//! `target/tmp/dashboard`.

use crate::peers::programs::{node, printed};

fn run(script: &str, store: &str) {
    let pictures = concat!(env!("CARGO_TARGET_TMPDIR"), "/dashboard");
    printed(node(&format!("require('./tests/it/dashboard/{script}.cjs')")).args([
        env!("CARGO_BIN_EXE_belfry"),
        store,
        pictures,
    ]));
}

#[test]
fn case_23_five_incidents_are_answered_in_the_clicks_that_are_promised() {
    run("incidents", "redis");
}

#[test]
fn every_screen_passes_axe_and_fits_in_both_themes_and_widths() {
    run("screens", "sqlite");
}

#[test]
fn roles_hold_on_the_server_and_nobodys_text_runs() {
    run("safety", "sqlite");
}

#[test]
fn the_desks_say_what_holds_a_message_and_orders_take_effect() {
    run("desks", "redis");
}
