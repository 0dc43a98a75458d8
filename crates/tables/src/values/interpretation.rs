//! Values whose meaning depends on a regional convention, such as `1.200` and `03/04/2027`.

/// What a cell means, given two possible conventions `C`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Interpretation<T, C> {
    /// The same under both conventions.
    Unambiguous(T),
    /// Valid under only this convention.
    ImpliesConvention(C, T),
    /// A different value under each convention.
    Ambiguous([(C, T); 2]),
}

impl<T: PartialEq, C: Copy + PartialEq> Interpretation<T, C> {
    /// Parses under both conventions. Returns `None` if neither gives a value.
    pub(super) fn from_conventions(
        [first_convention, second_convention]: [C; 2],
        parse: impl Fn(C) -> Option<T>,
    ) -> Option<Self> {
        Some(match (parse(first_convention), parse(second_convention)) {
            (None, None) => return None,
            (Some(value), None) => Self::ImpliesConvention(first_convention, value),
            (None, Some(value)) => Self::ImpliesConvention(second_convention, value),
            (Some(first_value), Some(second_value)) if first_value == second_value => Self::Unambiguous(first_value),
            (Some(first_value), Some(second_value)) => {
                Self::Ambiguous([(first_convention, first_value), (second_convention, second_value)])
            }
        })
    }

    /// Returns the value, or `None` if it is ambiguous and the convention is not known.
    pub fn resolve(self, convention: Option<C>) -> Option<T> {
        match self {
            Self::Unambiguous(value) | Self::ImpliesConvention(_, value) => Some(value),
            Self::Ambiguous(candidates) => {
                candidates.into_iter().find(|(candidate, _)| Some(*candidate) == convention).map(|(_, value)| value)
            }
        }
    }
}

/// Infers a column's convention, such as its decimal mark or date order, from the cells seen so far.
#[derive(Clone, Debug)]
pub struct ConventionEvidence<C> {
    implied_convention: Option<C>,
    is_conflicting: bool,
    /// The first line with an ambiguous value, and the number of such values.
    pub ambiguous_line_and_count: Option<(u64, u64)>,
}

impl<C> Default for ConventionEvidence<C> {
    fn default() -> Self {
        Self { implied_convention: None, is_conflicting: false, ambiguous_line_and_count: None }
    }
}

impl<C: Copy + PartialEq> ConventionEvidence<C> {
    pub fn observe<T>(&mut self, line: u64, interpretation: &Interpretation<T, C>) {
        match interpretation {
            Interpretation::Unambiguous(_) => {}
            Interpretation::ImpliesConvention(convention, _) => {
                self.is_conflicting |= *self.implied_convention.get_or_insert(*convention) != *convention;
            }
            Interpretation::Ambiguous(_) => self.ambiguous_line_and_count.get_or_insert((line, 0)).1 += 1,
        }
    }

    /// Returns the convention, if some cells imply it and none implies the other.
    #[must_use]
    pub fn convention(&self) -> Option<C> {
        self.implied_convention.filter(|_| !self.is_conflicting)
    }

    /// Like [`Self::convention`], but `weaker` decides if these cells imply none.
    #[must_use]
    pub fn convention_or(&self, weaker: Option<&Self>) -> Option<C> {
        if self.implied_convention.is_some() { self.convention() } else { weaker?.convention() }
    }
}
