//! The kinds of row that a file's author may or may not mean to include. Each has an option that decides.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RowQuestion {
    /// A row that a workbook hides, with a filter or by hand.
    Hidden,
    /// A row of an audience that has the id of an earlier row, but another message or address.
    Conflicting,
    /// A row of an audience that has the message and address of an earlier row, but another id.
    Duplicate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowChoice {
    Include,
    Skip,
}

impl RowQuestion {
    pub const ALL: [Self; 3] = [Self::Hidden, Self::Conflicting, Self::Duplicate];

    #[must_use]
    pub const fn option(self) -> &'static str {
        match self {
            Self::Hidden => "hidden_rows",
            Self::Conflicting => "conflicting_rows",
            Self::Duplicate => "duplicate_rows",
        }
    }

    /// Ends the warning about a row that no option has decided.
    const fn undecided_outcome(self) -> &'static str {
        match self {
            Self::Hidden => "it is included unless the hidden_rows option is skip",
            Self::Conflicting => "only the first valid one is sent unless the conflicting_rows option is include",
            Self::Duplicate => "it is sent too unless the duplicate_rows option is skip",
        }
    }

    /// Returns the warning for such a row, unless the user has chosen to include it.
    #[must_use]
    pub fn warning(self, earlier_line: Option<u64>, choice: Option<RowChoice>) -> Option<String> {
        let earlier = earlier_line.map_or_else(|| "an earlier line".to_owned(), |line| format!("line {line}"));
        let finding = match self {
            Self::Hidden => "is hidden in the workbook".to_owned(),
            Self::Conflicting => format!("has the id or address of {earlier}, but other values"),
            Self::Duplicate => format!("has the address and message of {earlier}, but another id"),
        };
        match choice {
            None => Some(format!("{finding}; {}", self.undecided_outcome())),
            Some(RowChoice::Skip) => Some(format!("{finding}, so it was skipped")),
            Some(RowChoice::Include) => None,
        }
    }

    /// Returns the question that a warning leaves open. A stored warning has only its text.
    #[must_use]
    pub fn from_warning(warning: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|question| warning.ends_with(question.undecided_outcome()))
    }
}
