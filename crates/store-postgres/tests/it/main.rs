//! The history store's contract, and what is particular to Postgres. Starting a server is slow, so each test runs
//! several cases on one.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod concurrency;
mod contract;
mod contract_search;
mod fixture;
mod identity;
mod outages;
mod storage;
mod tls;
