//! Status codes in script replies, defined once for Rust and for the Lua scripts, which write them as `${reply.DONE}`.
//! They are never stored.

macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $code:literal;)+) => {
        $($(#[$doc])* pub const $name: i64 = $code;)+
        pub(super) const ALL: &[(&str, i64)] = &[$((stringify!($name), $name)),+];
    };
}

codes! {
    /// The stored value is not the expected one.
    CONFLICT = 0;
    DONE = 1;
    /// The claim or revision has been superseded.
    STALE = 2;
    NOT_FOUND = 3;
    /// The collection has its maximum number of members.
    LIMIT_REACHED = 4;
    /// An API key is missing, and Redis may have lost all of them.
    KEYS_LOST = 5;
    /// The key holds a value of an unexpected Redis type.
    WRONG_TYPE = 6;
}
