//! Interfaces and types that all server crates share. Depends only on the domain crate.

pub mod brand;
pub mod broker_timeout;
pub mod category;
pub mod credential_cache;
pub mod crypto;
pub mod document_cache;
pub mod format_switch;
pub mod generation;
pub mod history_status;
pub mod history_usage;
pub mod inbox;
pub mod message;
pub mod observe;
pub mod opaque;
pub mod pause_cache;
pub mod policy;
pub mod ports;
pub mod records;
pub mod simulated_failures;
pub mod store_deadline;
pub mod store_rules;
pub mod stored;
pub mod system;
pub mod text;
pub mod tls;
pub mod worker;
