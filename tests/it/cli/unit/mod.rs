//! Tests of single functions and types in `src/cli`, without running the binary.

mod definition;
mod demo_intent;
mod doctor_host;
mod doctor_memory;
mod drill_table;
mod serve_banner;
