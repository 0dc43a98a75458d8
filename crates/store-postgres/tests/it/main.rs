//! The history store's contract, and Postgres-specific tests. Starting a server is slow, so each test runs several
//! cases on the same server.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod changes;
mod concurrency;
mod contract;
mod contract_search;
mod fixture;
mod identity;
mod outages;
mod privileges;
mod records;
mod storage;
mod tls;
