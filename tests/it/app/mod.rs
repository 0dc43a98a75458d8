//! Tests of single functions and types in `src/app`, without a server.

mod dns;
mod file_limit;
mod frontend;
mod gated_job;
mod policy;
mod roles;
mod sender_check;
