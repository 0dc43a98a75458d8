//! Builds small .xlsx workbooks.

use std::fmt::Write as _;
use std::io::{Cursor, Write as _};

use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

const RELATIONSHIPS_NAMESPACE: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
/// Cell style 1 is a date, 2 is a postcode of five digits, and 3 has two decimal places.
const STYLES: &str = r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="00000"/></numFmts><cellXfs>
    <xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="2"/></cellXfs></styleSheet>"#;

/// Returns the XML of rows. A cell that starts with `<` is inserted as raw XML; any other becomes a text cell.
#[must_use]
pub fn sheet_rows(rows: &[&[&str]]) -> String {
    let cell = |cell: &&str| match cell.starts_with('<') {
        true => (*cell).to_owned(),
        false => format!(r#"<c t="inlineStr"><is><t>{cell}</t></is></c>"#),
    };
    rows.iter().map(|cells| format!("<row>{}</row>", cells.iter().map(cell).collect::<String>())).collect()
}

/// Returns a workbook with these sheets, each a name and the XML of its rows.
#[must_use]
pub fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    workbook_with_styles(sheets, STYLES)
}

#[must_use]
pub fn workbook_with_styles(sheets: &[(&str, &str)], styles: &str) -> Vec<u8> {
    zip_archive(&workbook_parts(sheets, styles))
}

/// Returns a workbook with one sheet, whose cells of type `s` refer to `strings` by index.
#[must_use]
pub fn workbook_with_shared_strings(rows: &str, strings: &[&str]) -> Vec<u8> {
    let items: String = strings.iter().map(|text| format!(r#"<si><t xml:space="preserve">{text}</t></si>"#)).collect();
    let mut parts = workbook_parts(&[("People", rows)], STYLES);
    parts.push(("xl/sharedStrings.xml".into(), format!("<sst>{items}</sst>")));
    zip_archive(&parts)
}

fn workbook_parts(sheets: &[(&str, &str)], styles: &str) -> Vec<(String, String)> {
    let (mut sheet_elements, mut sheet_relationships, mut parts) = (String::new(), String::new(), Vec::new());
    for (sheet_number, (name, rows)) in (1..).zip(sheets) {
        let path = format!("worksheets/sheet{sheet_number}.xml");
        write!(sheet_elements, r#"<sheet name="{name}" sheetId="{sheet_number}" r:id="rId{sheet_number}"/>"#).unwrap();
        write!(
            sheet_relationships,
            r#"<Relationship Id="rId{sheet_number}" Type="{RELATIONSHIPS_NAMESPACE}/worksheet" Target="{path}"/>"#
        )
        .unwrap();
        parts.push((format!("xl/{path}"), format!("<worksheet><sheetData>{rows}</sheetData></worksheet>")));
    }
    let root_relationship = format!(
        r#"<Relationship Id="rId1" Type="{RELATIONSHIPS_NAMESPACE}/officeDocument" Target="xl/workbook.xml"/>"#
    );
    parts.extend([
        ("_rels/.rels".into(), format!("<Relationships>{root_relationship}</Relationships>")),
        (
            "xl/workbook.xml".into(),
            format!(r#"<workbook xmlns:r="{RELATIONSHIPS_NAMESPACE}"><sheets>{sheet_elements}</sheets></workbook>"#),
        ),
        ("xl/_rels/workbook.xml.rels".into(), format!("<Relationships>{sheet_relationships}</Relationships>")),
        ("xl/styles.xml".into(), styles.to_owned()),
    ]);
    parts
}

/// Returns an uncompressed ZIP archive of these paths and contents.
#[must_use]
pub fn zip_archive(parts: &[(String, String)]) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (path, content) in parts {
        archive.start_file(path, SimpleFileOptions::default().compression_method(CompressionMethod::Stored)).unwrap();
        archive.write_all(content.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}
