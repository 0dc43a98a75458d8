//! Exports the deliveries that may have reached a recipient to a file, one row per delivery for which a provider was
//! called. Rows contain only what the API shows, so addresses are masked. The file gets its final name only when it is
//! complete.

use std::fs::{self, File, OpenOptions};
use std::io::{BufWriter, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use belfry_api::notifications::view::{DeliveryView, NotificationView};
use serde_json::{Map, Value};

use super::csv;
use super::exit::{CommandError, Exit};
use super::time_format::api_time;

const COLUMNS: [&str; 12] = [
    "notification",
    "accepted_at",
    "class",
    "template",
    "recipient",
    "reference",
    "delivery",
    "channel",
    "address",
    "state",
    "ended_at",
    "reason",
];

#[derive(Clone, Copy)]
enum ExportFormat {
    Csv,
    Ndjson,
}

pub struct ExportWriter {
    path: PathBuf,
    /// The file written to until the export is complete.
    temp_path: PathBuf,
    format: ExportFormat,
    writer: BufWriter<File>,
    row_count: u64,
}

impl ExportWriter {
    /// # Errors
    /// The file extension is unsupported, the file already exists, or it cannot be written.
    pub fn create(path: &Path) -> Result<Self, CommandError> {
        let usage_error =
            |reason: String| CommandError::new(Exit::Usage, format!("--export {}: {reason}", path.display()));
        let format = match path.extension().and_then(|extension| extension.to_str()) {
            Some("csv") => ExportFormat::Csv,
            Some("ndjson") => ExportFormat::Ndjson,
            _ => return Err(usage_error("the file name must end in .csv or .ndjson".into())),
        };
        if path.symlink_metadata().is_ok() {
            return Err(usage_error("already exists and will not be overwritten".into()));
        }
        let mut temp_path = path.as_os_str().to_owned();
        temp_path.push(".part");
        let temp_path = PathBuf::from(temp_path);
        // Delete any partial file from an earlier export. Reopening it would keep its permissions, or follow a symlink.
        let file = match std::fs::remove_file(&temp_path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            _ => OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temp_path),
        };
        let writer = BufWriter::new(file.map_err(|error| usage_error(error.to_string()))?);
        let mut export = Self { path: path.to_owned(), temp_path, format, writer, row_count: 0 };
        if matches!(format, ExportFormat::Csv) {
            export.write(&csv::format_row(&COLUMNS.map(str::to_owned)))?;
        }
        Ok(export)
    }

    /// Adds the notification's deliveries that may have arrived or are being sent, individually or in one of the
    /// digests in `digest_ids`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn add_notification(
        &mut self,
        notification: &NotificationView,
        digest_ids: &[&String],
    ) -> Result<(), CommandError> {
        let is_in_digest =
            |delivery: &DeliveryView| delivery.folded_into.as_ref().is_some_and(|id| digest_ids.contains(&id));
        for delivery in notification
            .deliveries
            .iter()
            .filter(|delivery| delivery.may_have_arrived || delivery.state == "sending" || is_in_digest(delivery))
        {
            let row = delivery_row(notification, delivery);
            let text = match self.format {
                ExportFormat::Csv => csv::format_row(&row.map(Option::unwrap_or_default)),
                ExportFormat::Ndjson => {
                    let fields =
                        COLUMNS.iter().zip(row).filter_map(|(name, value)| Some(((*name).into(), value?.into())));
                    Value::from(fields.collect::<Map<String, Value>>()).to_string() + "\n"
                }
            };
            self.write(&text)?;
            self.row_count += 1;
        }
        Ok(())
    }

    /// Renames the file to its final name and returns the number of rows.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn finish(mut self) -> Result<u64, CommandError> {
        let sync_result = self.writer.flush().and_then(|()| self.writer.get_ref().sync_all());
        let rename_result = sync_result.and_then(|()| fs::rename(&self.temp_path, &self.path));
        rename_result.map_err(|error| write_error(&self.path, &error))?;
        Ok(self.row_count)
    }

    fn write(&mut self, text: &str) -> Result<(), CommandError> {
        self.writer.write_all(text.as_bytes()).map_err(|error| write_error(&self.temp_path, &error))
    }
}

fn write_error(path: &Path, error: &std::io::Error) -> CommandError {
    CommandError::new(Exit::Failed, format!("{}: {error}", path.display()))
}

/// Returns a delivery's values in the order of [`COLUMNS`].
fn delivery_row(notification: &NotificationView, delivery: &DeliveryView) -> [Option<String>; COLUMNS.len()] {
    [
        Some(notification.id.clone()),
        Some(api_time(&notification.created_at).to_string()),
        Some(notification.class.clone()),
        notification.template.as_ref().map(|template| template.name.clone()),
        notification.recipient.clone(),
        notification.reference.clone(),
        Some(delivery.id.clone()),
        Some(delivery.channel.clone()),
        Some(delivery.address.clone()),
        Some(delivery.state.clone()),
        delivery.ended_at.as_ref().map(|at| api_time(at).to_string()),
        Some(delivery.reason.clone()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_notification() -> NotificationView {
        let delivery_json = |id: u8, state: &str, may_have_arrived: bool| {
            format!(
                r#"{{"id":"dlv_{id}","channel":"email","address":"{id}…@example.com","state":"{state}","reason":"R, s.",
                    "may_have_arrived":{may_have_arrived}}}"#
            )
        };
        let deliveries = [
            delivery_json(1, "accepted", true),
            delivery_json(2, "cancelled", false),
            delivery_json(3, "cancelled", true),
            delivery_json(4, "sending", false),
        ];
        let json = format!(
            r#"{{"id":"ntf_1","class":"receipt","state":"sending","created_at":"2026-11-29T12:00:00Z",
                "remembered_until":"2026-12-14T12:00:00.000Z","reference":"=crm","deliveries":[{}]}}"#,
            deliveries.join(",")
        );
        serde_json::from_str(&json).unwrap()
    }

    #[test]
    fn export_lists_possibly_arrived_deliveries_and_appears_only_when_complete() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("who.csv");
        let mut export = ExportWriter::create(&path).unwrap();
        export.add_notification(&sample_notification(), &[]).unwrap();
        assert!(!path.exists());
        assert_eq!(export.finish().unwrap(), 3);
        let text = fs::read_to_string(&path).unwrap();
        let rows: Vec<Vec<&str>> = text.lines().map(|line| line.splitn(COLUMNS.len(), ',').collect()).collect();
        assert_eq!(rows[0], COLUMNS);
        assert_eq!(
            rows[1..].iter().map(|row| row[8]).collect::<Vec<_>>(),
            ["1…@example.com", "3…@example.com", "4…@example.com"]
        );
        assert_eq!((rows[1][5], rows[1][11]), ("'=crm", "\"R, s.\""));
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn ndjson_rows_omit_missing_values() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("who.ndjson");
        let mut export = ExportWriter::create(&path).unwrap();
        export.add_notification(&sample_notification(), &[]).unwrap();
        export.finish().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        let rows: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(rows.len(), 3);
        assert_eq!((&rows[0]["delivery"], &rows[0]["reference"]), (&"dlv_1".into(), &"=crm".into()));
        assert!(rows[0].get("recipient").is_none() && rows[0].get("ended_at").is_none(), "{}", rows[0]);
    }

    #[test]
    fn existing_files_and_unknown_extensions_are_rejected() {
        let dir = tempfile::tempdir().unwrap();
        for (name, expected) in [("who.csv", "already exists"), ("who.xlsx", "must end in"), ("who", "must end in")] {
            fs::write(dir.path().join("who.csv"), "mine").unwrap();
            let error = ExportWriter::create(&dir.path().join(name)).err().unwrap();
            assert!(error.exit == Exit::Usage && error.message.contains(expected), "{}", error.message);
        }
        assert_eq!(fs::read_to_string(dir.path().join("who.csv")).unwrap(), "mine");
        assert!(ExportWriter::create(&dir.path().join("absent").join("who.csv")).is_err());
    }

    #[test]
    fn a_symlink_at_the_temporary_path_is_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let unrelated_file = dir.path().join("unrelated");
        std::fs::write(&unrelated_file, "unchanged").unwrap();
        std::os::unix::fs::symlink(&unrelated_file, dir.path().join("sent.csv.part")).unwrap();
        drop(ExportWriter::create(&dir.path().join("sent.csv")).unwrap());
        assert_eq!(std::fs::read_to_string(unrelated_file).unwrap(), "unchanged");
    }
}
