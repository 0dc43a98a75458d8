//! One notification that the demo intends to send (an intent), and the request bodies for it.

use belfry_cli::send::generate_idempotency_key;

/// One template, sent to its own unique address.
pub struct DemoIntent {
    pub template: String,
    /// The notification id, set from the first response.
    pub notification_id: String,
    pub idempotency_key: String,
    pub address: String,
    /// The request's fields in order, each value as JSON text.
    fields: Vec<(&'static str, String)>,
}

impl DemoIntent {
    /// `sample` is the template's sample data as JSON text.
    pub fn new(template: &str, sample: &str) -> Self {
        let idempotency_key = generate_idempotency_key();
        let address = format!("ada+{}@demo.example", template.replace('_', "-"));
        let to_json_string = |text: &str| serde_json::Value::from(text).to_string();
        let fields = vec![
            ("class", to_json_string(class_for_template(template))),
            ("to", format!("{{\"email\":{}}}", to_json_string(&address))),
            ("template", to_json_string(template)),
            ("data", sample.trim().to_owned()),
            ("channels", "[\"email\"]".into()),
            ("unique", to_json_string(&format!("demo/{idempotency_key}"))),
        ];
        Self { template: template.to_owned(), notification_id: String::new(), idempotency_key, address, fields }
    }

    pub fn body(&self) -> String {
        self.format_object(self.fields.iter(), ",", ":")
    }

    /// The same request with a different field order and whitespace, as another JSON library might write it.
    pub fn reordered_body(&self) -> String {
        self.format_object(self.fields.iter().rev(), " ,\n\t", " : ")
    }

    /// Returns a batch request containing this intent once for each of `keys`.
    pub fn batch_body(&self, keys: &[&str]) -> String {
        let items: Vec<String> = keys
            .iter()
            .map(|key| {
                let object_json = self.format_object(self.fields.iter(), ",", ":");
                format!("{{\"key\":{},{}", serde_json::Value::from(*key), &object_json[1..])
            })
            .collect();
        format!("{{\"items\":[{}]}}", items.join(","))
    }

    fn format_object<'a>(
        &self,
        fields: impl Iterator<Item = &'a (&'static str, String)>,
        field_separator: &str,
        name_separator: &str,
    ) -> String {
        let fields: Vec<String> = fields.map(|(name, value)| format!("\"{name}\"{name_separator}{value}")).collect();
        format!("{{{}}}", fields.join(field_separator))
    }
}

/// Returns the class of a built-in template; custom templates count as transactional.
fn class_for_template(template: &str) -> &'static str {
    match template {
        "login_code" => "code",
        "receipt" => "receipt",
        "weekly_digest" => "digest",
        _ => "transactional",
    }
}
