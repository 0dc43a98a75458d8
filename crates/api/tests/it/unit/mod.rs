//! Tests of single functions and types, without a server.

mod budget;
mod cursors;
mod decoding;
mod export_position;
mod headers;
mod html;
mod key_format;
mod page_forms;
mod page_topics;
mod rate_limiter;
mod redaction;
mod setting_changes;
mod translations;
