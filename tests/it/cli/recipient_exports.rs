//! Tests `recipients import` with the forms in which identity and messaging services export their users.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::run;
use super::server_process::ServerProcess;

struct Importer {
    _server: ServerProcess,
    dir: TempDir,
}

impl Importer {
    fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { _server: ServerProcess::start(dir.path(), &["--port", "0"], &[]), dir }
    }

    /// Returns all that the import prints.
    #[track_caller]
    fn import(&self, file: &str, flags: &[&str], exit_code: i32) -> String {
        std::fs::write(self.dir.path().join("file"), file).unwrap();
        let output = run(self.dir.path(), &[&["recipients", "import", "file"], flags].concat(), &[]);
        assert_eq!(output.code, exit_code, "{output:?}");
        output.stdout + &output.stderr
    }

    /// Returns each one's masked address and kind, sorted.
    fn suppressions(&self) -> Vec<String> {
        let output = run(self.dir.path(), &["suppressions", "list", "--output", "json"], &[]);
        let list: Value = serde_json::from_str(&output.stdout).unwrap();
        let describe = |entry: &Value| ["address", "kind"].map(|name| entry[name].as_str().unwrap()).join(" ");
        let mut entries = Vec::from_iter(list.get("data").unwrap_or(&list).as_array().unwrap().iter().map(describe));
        entries.sort();
        entries
    }

    #[track_caller]
    fn assert_stored(&self, id: &str, expected: &Value) {
        let output = run(self.dir.path(), &["export", "--recipient", id], &[]);
        let export: Value = serde_json::from_str(&output.stdout).unwrap();
        assert!(export["recipient"].is_object(), "{id}: {export}");
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(&export["recipient"][field], value, "{field} of {id}");
        }
    }
}

#[test]
fn names_lose_only_the_apostrophe_that_the_export_added() {
    let importer = Importer::start();
    let escaped = "user_id,email,name,given_name,family_name,picture,Attributes.city\n\
        'idp|1,'mia@example.com,'Mia Berg,,,'https://img.example/mia.png,''s-Hertogenbosch\n\
        'idp|2,'ole@example.com,'ole@example.com,'Ole,''t Hart,,'Umeå";
    assert_eq!(importer.import(escaped, &[], 0), "2 rows: 2 created, 0 updated, 0 unchanged, 0 invalid.\n");
    let city = json!({"city": "'s-Hertogenbosch"});
    let mia = json!({"name": "Mia Berg", "avatar_url": "https://img.example/mia.png", "attributes": city});
    importer.assert_stored("idp|1", &mia);
    importer.assert_stored("idp|2", &json!({"name": "Ole 't Hart", "attributes": {"city": "Umeå"}}));
    importer.import("id,name,attributes.city\n'007,'t Hart,'s-Hertogenbosch", &[], 0);
    importer.assert_stored("007", &json!({"name": "'t Hart", "attributes": city}));
}

#[test]
fn a_first_name_alone_keeps_a_stored_name_that_starts_with_it() {
    let importer = Importer::start();
    importer.import("id,name\nann,Ann Lee\nanna,Anna Berg\nbo,Bo Ek", &[], 0);
    let report = importer.import("id,First Name\nann,Ann\nanna,Ann\ncy,Cy", &[], 0);
    assert!(report.ends_with("3 rows: 1 created, 1 updated, 1 unchanged, 0 invalid.\n"), "{report}");
    importer.import("id,name\nbo,Bo", &[], 0);
    for (id, name) in [("ann", "Ann Lee"), ("anna", "Ann"), ("bo", "Bo"), ("cy", "Cy")] {
        importer.assert_stored(id, &json!({"name": name}));
    }
}

#[test]
fn a_wide_export_with_a_postal_address_is_imported() {
    let importer = Importer::start();
    let columns: String = (1..100).flat_map(|number| [",attributes.a".to_owned(), number.to_string()]).collect();
    let file = format!("id,attributes.address{columns}\r\nann,\"1 Main St \r\nSpringfield\"{}", ",x".repeat(99));
    importer.import(&file, &[], 0);
    let mut attributes = Value::from_iter((1..100).map(|number| (format!("a{number}"), "x")));
    attributes["address"] = "1 Main St\nSpringfield".into();
    importer.assert_stored("ann", &json!({"attributes": attributes}));
}

#[test]
fn a_number_without_a_plus_is_not_given_to_the_wrong_country() {
    let importer = Importer::start();
    let file = "id,primary_phone_number\nmia,46701740605\nole,4915228817386";
    assert!(importer.import(file, &[], 0).contains("or to `international`"));
    assert!(importer.import(file, &["--country", "DE"], 0).contains("line 2: phone is valid in two countries"));
    importer.assert_stored("mia", &json!({"phone": null}));
    importer.assert_stored("ole", &json!({"phone": "+4915228817386"}));
    importer.import(file, &["--country", "international"], 0);
    importer.assert_stored("mia", &json!({"phone": "+46701740605"}));

    let lone_number = "id,phone\neva,46701740605";
    assert!(importer.import(lone_number, &["--country", "DE"], 0).contains("also looks international"));
    let national_numbers = format!("{lone_number}\nleo,0152 28817386");
    assert!(!importer.import(&national_numbers, &["--country", "DE"], 0).contains("warning"));
    importer.assert_stored("eva", &json!({"phone": "+4946701740605"}));
}

#[test]
fn one_column_can_give_both_the_id_and_the_address() {
    let importer = Importer::start();
    let file = "Email Address,First Name,LEID\nmia@example.com,Mia,1";
    let output = importer.import(file, &[], 2);
    assert!(output.contains("line 1 has no id column, only Email Address, First Name, LEID;"), "{output}");
    let output = importer.import("k1,mia@example.com,true", &[], 2);
    assert!(output.contains("the id column needs a name") && !output.contains('@'), "{output}");
    importer.import(file, &["--map", "Email Address=recipient"], 0);
    importer.assert_stored("mia@example.com", &json!({"email": "mia@example.com", "name": "Mia"}));
    let file = "Login,email,note\nole@example.com,old@example.com";
    importer.import(file, &["--map", "Login=email", "--map", "Login=recipient"], 0);
    importer.assert_stored("ole@example.com", &json!({"email": "ole@example.com"}));
}

#[test]
fn the_id_is_the_applications_own_if_the_export_has_one() {
    let importer = Importer::start();
    let subscriptions = "id,identifier,timezone,external_user_id,timezone_id\n\
        s1,mia@example.com,3600,mia,Europe/Stockholm\ns2,+46701740605,3600,mia,Europe/Stockholm";
    let output = importer.import(subscriptions, &[], 0);
    assert!(output.contains("not imported: id, identifier;") && output.contains("no email address or"), "{output}");
    importer.assert_stored("mia", &json!({"time_zone": "Europe/Stockholm"}));

    let users = json!({"count": 3, "members": [
        {"id": "user_1", "external_id": null, "primary_email_address_id": "b", "email_addresses": [
            {"id": "a", "email_address": "old@example.com"}, {"id": "b", "email_address": "ole@example.com"}]},
        {"localId": "k1", "metadata": {"full_name": "Eva Lind"}},
        {"id": 7, "external_id": null},
    ]});
    let output = importer.import(&users.to_string(), &["--map", "metadata.full_name=name"], 3);
    assert!(output.contains("the number in `id` may be another person's"), "{output}");
    assert!(!output.contains("no email address or"), "{output}");
    importer.assert_stored("user_1", &json!({"email": "ole@example.com"}));
    importer.assert_stored("k1", &json!({"name": "Eva Lind"}));
}

#[test]
fn a_formatted_amount_is_stored_as_a_number_or_reported() {
    let importer = Importer::start();
    let file = "id;attributes.spent;attributes.price;attributes.zip;attributes.tags\n\
        mia;1.234,50;12,50;00123;1,2\nole;1.200;7;00124;vip";
    let output = importer.import(file, &[], 0);
    assert!(output.contains("line 2: price is stored as text") && !output.contains("tags"), "{output}");
    let mia = |price: &str| json!({"attributes": {"spent": "1234.50", "price": price, "zip": "00123", "tags": "1,2"}});
    importer.assert_stored("mia", &mia("12,50"));
    let ole = json!({"spent": "1200", "price": "7", "zip": "00124", "tags": "vip"});
    importer.assert_stored("ole", &json!({"attributes": ole}));
    importer.import(file, &["--decimal", "comma"], 0);
    importer.assert_stored("mia", &mia("12.50"));
}

#[test]
fn a_onesignal_export_gives_devices_addresses_and_opt_outs() {
    let importer = Importer::start();
    let subscriptions = "id,identifier,language,device_type,invalid_identifier,notification_types,external_user_id\n\
        s1,aaaaaaaaaaaaaaaa,sv,0,f,31,mia\n\
        s2,bbbbbbbbbbbbbbbb,de,0,t,-2,mia\n\
        s3,fcm-1,de,1.0,t,-2.0,mia\n\
        s4,mia@example.com,en,11,f,,mia\n\
        s5,old@example.com,en,11,t,-2,mia\n\
        s6,+46701740605,en,14,t,,mia\n\
        s7,fcm-2,en,1,t,-10,ole\n\
        s8,https://push.example/1,en,5,f,1,ole\n";
    let output = importer.import(subscriptions, &["--app", "shop"], 0);
    assert!(output.contains("Devices: 1 added") && output.contains("line 9: a browser's subscription"), "{output}");
    assert!(output.contains("Stored the opt-outs of 3 rows"), "{output}");
    let repeated = importer.import(subscriptions, &[], 0);
    assert!(repeated.contains("Devices: 0 added, 1 known") && repeated.contains("without --app"), "{repeated}");
    importer.assert_stored("mia", &json!({"locale": "sv", "email": "mia@example.com", "phone": "+46701740605"}));

    let read = |arguments: &[&str]| -> Value {
        serde_json::from_str(&run(importer.dir.path(), &[arguments, &["--output", "json"]].concat(), &[]).stdout)
            .unwrap()
    };
    let devices = ["mia", "ole"].map(|id| read(&["recipients", "show", id])["devices"].take());
    assert_eq!([&devices[0][0]["id"], &devices[0][0]["app"]], ["s1", "shop"]);
    assert_eq!([&devices[0][1], &devices[1][0]], [&Value::Null; 2]);
    let switches = ["mia", "ole"].map(|id| read(&["preferences", "show", id])["every"].take());
    assert_eq!(switches, [json!({"fcm": false}), json!({})]);
    let suppressions = read(&["suppressions", "list"]).to_string();
    assert!(suppressions.contains("o…@example.com") && suppressions.contains("+46…05"), "{suppressions}");
    assert!(!suppressions.contains("m…@example.com"), "{suppressions}");
}

#[test]
fn a_onesignal_opt_out_spares_other_devices_and_a_second_import_adds_the_app() {
    let importer = Importer::start();
    let header = "id,identifier,device_type,notification_types,external_user_id";
    let [mia, ole, old] = ["a", "b", "c"].map(|digit| digit.repeat(64));
    let subscribed = format!("{header}\ns1,{mia},0,1,mia\ns2,{ole},0,1,ole\ns3,,0,0,eva");
    importer.import(&subscribed, &[], 0);
    let output = importer.import(&subscribed, &["--app", "shop"], 0);
    assert!(output.contains("Devices: 0 added, 0 known, 0 over limit, 1 unreachable, 2 updated."), "{output}");

    // Mia has opted out on an old phone, and Ole on the one that is stored.
    let opted_out = format!("{header}\ns0,{old},0,-2,mia\ns2,{ole},0,-30,ole");
    let output = importer.import(&opted_out, &["--app", "shop"], 0);
    assert!(output.contains("line 2: the channel stays on") && output.contains("opt-outs of 1 row."), "{output}");
    let switches = ["mia", "ole"].map(|id| {
        let output = run(importer.dir.path(), &["preferences", "show", id, "--output", "json"], &[]);
        serde_json::from_str::<Value>(&output.stdout).unwrap()["every"].take()
    });
    assert_eq!(switches, [json!({}), json!({"apns": false})]);
}

#[test]
fn a_date_is_stored_in_one_form_or_reported() {
    let importer = Importer::start();
    let file = "id,attributes.joined,attributes.seen,attributes.renews,attributes.app\n\
        mia,25.11.2025,11/25/2025,03/04/2027,10.11.12\nole,04.03.2027,03/04/2027 14:40,,2.4.0";
    let output = importer.import(file, &[], 0);
    assert!(
        output.contains("line 2: renews is stored as text") && output.matches("stored as text").count() == 1,
        "{output}"
    );
    let mia = |renews: &str| json!({"attributes": {"joined": "2025-11-25", "seen": "2025-11-25", "renews": renews, "app": "10.11.12"}});
    importer.assert_stored("mia", &mia("03/04/2027"));
    importer.assert_stored(
        "ole",
        &json!({"attributes": {"joined": "2027-03-04", "seen": "2027-03-04T14:40:00", "app": "2.4.0"}}),
    );
    importer.import(file, &["--date-order", "dmy"], 0);
    importer.assert_stored("mia", &mia("2027-04-03"));
}

#[test]
fn a_json_object_in_a_cell_gives_attributes() {
    let importer = Importer::start();
    let file =
        |id: &str| format!("id,email,tags\n{id},{id}@example.com,\"{{\"\"plan\"\":\"\"pro\"\",\"\"seats\"\":3}}\"");
    assert!(!importer.import(&file("mia"), &["--attribute", "tags.plan"], 0).contains("warning"));
    importer.assert_stored("mia", &json!({"attributes": {"plan": "pro"}}));
    let output = importer.import(&file("ole"), &["--attribute", "tags", "--attribute", "city"], 0);
    assert!(
        output.contains("no row has a value for --attribute city") && !output.contains("attribute tags"),
        "{output}"
    );
    importer.assert_stored("ole", &json!({"attributes": {"plan": "pro", "seats": "3"}}));
}

#[test]
fn a_token_belongs_to_the_row_that_was_last_active_in_either_order() {
    let importer = Importer::start();
    let read = |arguments: &[&str]| -> Value {
        serde_json::from_str(&run(importer.dir.path(), &[arguments, &["--output", "json"]].concat(), &[]).stdout)
            .unwrap()
    };
    for round in [1, 2] {
        let [first, second, third] = ["a", "b", "c"].map(|letter| format!("{letter}{round}").repeat(32));
        let mut rows = [
            format!("s1,{first},0,1,ann{round},2026-01-01 10:00:00"),
            format!("s2,{first},0,1,bob{round},2026-09-01 10:00:00"),
            format!("s3,{second},0,1,,2026-01-01 10:00:00"),
            format!("s4,{second},0,1,cat{round},2026-09-01 10:00:00"),
            format!("s5,{third},0,1,dan{round},2026-01-01 10:00:00"),
            format!("s6,{third},0,-2,dan{round},2026-09-01 10:00:00"),
        ];
        if round == 2 {
            rows.reverse();
        }
        let file =
            format!("id,identifier,device_type,notification_types,external_user_id,last_active\n{}", rows.join("\n"));
        let output = importer.import(&file, &["--app", "shop"], 0);
        assert!(output.contains("Devices: 2 added, 0 known") && output.matches("same token").count() == 3, "{output}");
        let devices = ["ann", "bob", "cat", "dan"]
            .map(|name| read(&["recipients", "show", &format!("{name}{round}")])["devices"][0]["id"].clone());
        assert_eq!(json!(devices), json!([null, "s2", "s4", null]));
        assert_eq!(read(&["preferences", "show", &format!("dan{round}")])["every"], json!({"apns": false}));
    }
}

/// Each file has the usual fields of its service, and `ann` and `bob`, who have not opted out.
#[test]
fn a_stock_export_imports_everybody_without_a_question() {
    let importer = Importer::start();
    for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/cli/exports")).unwrap() {
        let path = entry.unwrap().path();
        let flags: &[&str] = if path.ends_with("mailchimp.csv") { &["--map", "EUID=recipient"] } else { &[] };
        let output = importer.import(&std::fs::read_to_string(&path).unwrap(), flags, 0);
        assert!(!output.contains("not understood") && !output.contains("skipped"), "{path:?}: {output}");
        assert!(output.contains("0 invalid"), "{path:?}: {output}");
    }
    assert_eq!(importer.suppressions(), ["c…@example.com hard_bounce", "d…@example.com complaint"]);
    assert!(importer.import("email,id,blocked\neva@example.com,eva,yes", &[], 3).contains("not understood"));
}

#[test]
fn a_row_with_a_cell_too_many_keeps_its_opt_out() {
    let importer = Importer::start();
    let file = "id,name,email,vip,unsubscribed\n\
        ann,Lee, Ann,ann@example.com,false,true\n\
        bob,Bob,bob@example.com,false,true,\n\
        cat,Roe, Cat,cat@example.com,true,false\n\
        dan,Dan,dan@example.com,false,true,called on Monday";
    assert!(importer.import(file, &[], 3).contains("4 invalid"));
    std::fs::write(importer.dir.path().join("list"), "name,email\nDoe, Eva,eva@example.com").unwrap();
    run(importer.dir.path(), &["suppressions", "import", "list", "--kind", "unsubscribe"], &[]);
    assert_eq!(importer.suppressions(), ["a", "b", "d", "e"].map(|first| format!("{first}…@example.com unsubscribe")));
}
