//! Values as spreadsheets, databases and people write them. Imports and conditions read them in the same way.

pub mod time;
pub mod words;
