//! How the columns of an audience file map to row fields, and the formats of their cells. Stored rows hold only text,
//! so the layout is needed to parse them.

use serde::{Deserialize, Serialize};

use super::Broadcast;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AudienceLayout {
    /// The columns that supply each row's id and the fields of its `to` object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<FieldColumn>,
    /// Present if the rows' data are cells of a table, and absent if they are JSON values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cells: Option<CellFormats>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldColumn {
    pub field: String,
    /// The column's name in the file.
    pub column: String,
}

/// The columns that use each number, date or boolean format, as indexes into a row's data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CellFormats {
    /// Columns with a decimal comma: `1.200` is 1200, and `1,200` is 1.2.
    pub decimal_comma: Vec<usize>,
    /// Columns whose dates start with the day: `03/04/2027` is in April.
    pub day_first: Vec<usize>,
    /// Columns whose dates start with the month: `03/04/2027` is in March.
    pub month_first: Vec<usize>,
    /// Columns in which `yes` and `no` mean true and false.
    pub yes_no: Vec<usize>,
}

impl Broadcast {
    /// Adds the layout to the result of [`Self::complete_upload`].
    #[must_use]
    pub fn with_layout(self, layout: &AudienceLayout) -> Self {
        let is_needed = self.audience.is_some() && *layout != AudienceLayout::default();
        Self { layout: is_needed.then(|| layout.clone()), ..self }
    }

    /// Adds the brand of the audience's topic to the result of [`Self::complete_upload`].
    #[must_use]
    pub fn with_audience_brand(self, brand: Option<&str>) -> Self {
        Self { audience_brand: self.audience.and(brand).map(str::to_owned), ..self }
    }
}
