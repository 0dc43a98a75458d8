//! Reads OpenTelemetry's standard `OTEL_*` variables as defaults for `[traces]`. Platforms set them for every program
//! in a cluster, so a value that Belfry cannot use is a warning, never an error. Warnings never quote a value.

use figment::value::{Dict, Value};
use hyper::header::{HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;

use super::layers::{ConfigSources, Layer, find};
use super::{Config, ConfigWarning, Origin, TracesConfig};

const SDK_DISABLED: &str = "OTEL_SDK_DISABLED";
const EXPORTER: &str = "OTEL_TRACES_EXPORTER";
const RESOURCE_ATTRIBUTES: &str = "OTEL_RESOURCE_ATTRIBUTES";
const SAMPLER: &str = "OTEL_TRACES_SAMPLER";
const SAMPLER_ARG: &str = "OTEL_TRACES_SAMPLER_ARG";

/// What the variables say besides the values of keys, which become layers.
#[derive(Clone, Default)]
pub(super) struct OtelVariables {
    is_endpoint_complete: bool,
    resource_attributes: Vec<(String, String)>,
    header_variable: Option<Variable>,
    warnings: Vec<ConfigWarning>,
}

/// Has no `Debug`, because the value may be a secret.
#[derive(Clone)]
struct Variable {
    name: String,
    value: String,
}

impl OtelVariables {
    /// Adds a layer for each key that a variable sets and that neither the file nor a `BELFRY__` variable does.
    pub fn read(sources: &ConfigSources, layers: &mut Vec<Layer>) -> Self {
        let mut reader = OtelReader { sources, layers, result: Self::default() };
        if reader.read_endpoint() {
            reader.read_headers();
            reader.read_resource();
            reader.read_sampler();
            reader.warn_about_certificates();
        }
        reader.result
    }

    pub fn apply(&self, traces: &mut TracesConfig) {
        traces.is_endpoint_complete = self.is_endpoint_complete;
        traces.resource_attributes.clone_from(&self.resource_attributes);
    }
}

impl Config {
    pub(super) fn otel_warnings(&self) -> impl Iterator<Item = ConfigWarning> {
        self.layers.otel.warnings.iter().cloned().chain(self.replaced_header_warning())
    }

    /// The exporter library also reads the header variables, and lets them win. That cannot be turned off.
    fn replaced_header_warning(&self) -> Option<ConfigWarning> {
        let variable = self.layers.otel.header_variable.as_ref()?;
        let configured_headers = self.traces.parse_headers();
        let is_configured =
            |name: &str| configured_headers.iter().flatten().any(|(other, _)| other.eq_ignore_ascii_case(name));
        let (name, _) = parse_pairs(&variable.value).flatten().find(|(name, _)| is_configured(name))?;
        Some(ConfigWarning {
            key: variable.name.clone(),
            message: format!("replaces the header {name} of [traces]; remove one of them"),
            is_serious: false,
        })
    }
}

struct OtelReader<'a> {
    sources: &'a ConfigSources,
    layers: &'a mut Vec<Layer>,
    result: OtelVariables,
}

impl OtelReader<'_> {
    /// Returns a variable unless it is empty, which the specification treats as unset.
    fn variable(&self, name: &str) -> Option<Variable> {
        let value = self.sources.env.get(name)?.trim();
        (!value.is_empty()).then(|| Variable { name: name.to_owned(), value: value.to_owned() })
    }

    /// Returns an exporter option. The variable for traces takes precedence over the one for all signals.
    fn exporter_option(&self, option: &str) -> Option<Variable> {
        self.variable(&format!("OTEL_EXPORTER_OTLP_TRACES_{option}"))
            .or_else(|| self.variable(&format!("OTEL_EXPORTER_OTLP_{option}")))
    }

    fn is_configured(&self, key: &str) -> bool {
        let key = format!("traces.{key}");
        self.layers.iter().any(|layer| layer.origin != Origin::Default && find(&layer.tree, &key).is_some())
    }

    fn set(&mut self, key: &str, variable: &str, value: impl Into<Value>) {
        let section = Dict::from([(key.to_owned(), value.into())]);
        let tree = Dict::from([("traces".to_owned(), Value::from(section))]);
        // Right above the defaults, so that it cannot hide a mistake in the file.
        self.layers.insert(1, Layer { origin: Origin::Env(variable.to_owned()), tree });
    }

    fn warn(&mut self, variable: &str, message: &str) {
        self.result.warnings.push(ConfigWarning { key: variable.into(), message: message.into(), is_serious: false });
    }

    /// Returns whether tracing is on.
    fn read_endpoint(&mut self) -> bool {
        let disabling_variable = self.disabling_variable();
        if self.is_configured("endpoint") {
            if let Some(name) = disabling_variable {
                self.warn(name, "has no effect, because traces.endpoint is set; remove that key to turn tracing off");
            }
            self.warn_about_protocol();
            return true;
        }
        if disabling_variable.is_some() {
            return false;
        }
        let Some(endpoint) = self.exporter_option("ENDPOINT") else {
            if self.variable(EXPORTER).is_some() {
                self.warn(EXPORTER, "has no effect: set OTEL_EXPORTER_OTLP_ENDPOINT to turn tracing on");
            }
            return false;
        };
        if let Some(protocol) = self.exporter_option("PROTOCOL").filter(|it| it.value.eq_ignore_ascii_case("grpc")) {
            let message = "is grpc, which Belfry does not support, so tracing is off. Set it to http/protobuf and use \
                           the collector's HTTP port, usually 4318";
            self.warn(&protocol.name, message);
            return false;
        }
        if !TracesConfig::is_valid_endpoint(&endpoint.value) {
            let message = "is not a URL such as \"http://localhost:4318\", without credentials or a query, so tracing \
                           is off";
            self.warn(&endpoint.name, message);
            return false;
        }
        self.warn_about_protocol();
        self.result.is_endpoint_complete = endpoint.name.contains("_TRACES_");
        self.set("endpoint", &endpoint.name, endpoint.value);
        true
    }

    /// Returns the name of the variable that asks for no OTLP export, if there is one.
    fn disabling_variable(&mut self) -> Option<&'static str> {
        match self.variable(SDK_DISABLED).map(|variable| variable.value.to_ascii_lowercase()).as_deref() {
            Some("true") => return Some(SDK_DISABLED),
            None | Some("false") => {}
            Some(_) => self.warn(SDK_DISABLED, "is ignored: expected true or false"),
        }
        let exporters = self.variable(EXPORTER)?.value.to_ascii_lowercase();
        if exporters.split(',').any(|exporter| exporter.trim() == "otlp") {
            return None;
        }
        if exporters != "none" && !self.is_configured("endpoint") {
            self.warn(EXPORTER, "names no exporter that Belfry has, so tracing is off; expected otlp or none");
        }
        Some(EXPORTER)
    }

    fn warn_about_protocol(&mut self) {
        if let Some(protocol) = self.exporter_option("PROTOCOL")
            && !protocol.value.eq_ignore_ascii_case("http/protobuf")
        {
            self.warn(&protocol.name, "is ignored: Belfry exports traces only with http/protobuf");
        }
    }

    fn warn_about_certificates(&mut self) {
        if let Some(variable) = self.exporter_option("CERTIFICATE")
            && !self.is_configured("ca_file")
            && !self.is_configured("ca")
        {
            self.warn(&variable.name, "is ignored: set traces.ca_file instead");
        }
        if let Some(variable) = self.exporter_option("CLIENT_CERTIFICATE") {
            self.warn(&variable.name, "is ignored: Belfry presents no client certificate to the collector");
        }
    }

    /// Returns the valid entries of a list of `name=value`, and warns if there are others.
    fn read_pairs(&mut self, variable: &Variable, is_valid: fn(&str, &str) -> bool) -> Vec<(String, String)> {
        let entries: Vec<_> =
            parse_pairs(&variable.value).map(|pair| pair.filter(|(name, value)| is_valid(name, value))).collect();
        if let Some(index) = entries.iter().position(Option::is_none) {
            let message = format!("has invalid entries, which are ignored: expected name=value in entry {}", index + 1);
            self.warn(&variable.name, &message);
        }
        entries.into_iter().flatten().collect()
    }

    fn read_headers(&mut self) {
        let Some(variable) = self.exporter_option("HEADERS") else { return };
        let headers = self.read_pairs(&variable, |name, value| {
            name.parse::<HeaderName>().is_ok() && !value.is_empty() && value.parse::<HeaderValue>().is_ok()
        });
        if self.is_configured("headers") || self.is_configured("headers_file") {
            self.result.header_variable = Some(variable);
        } else if !headers.is_empty() {
            let lines: Vec<String> = headers.iter().map(|(name, value)| format!("{name}: {value}")).collect();
            self.set("headers", &variable.name, lines.join("\n"));
        }
    }

    fn read_resource(&mut self) {
        if let Some(variable) = self.variable(RESOURCE_ATTRIBUTES) {
            self.result.resource_attributes = self.read_pairs(&variable, |name, _| !name.is_empty());
        }
        let mut attributes = self.result.resource_attributes.iter();
        let from_attributes = attributes
            .rfind(|(name, value)| name == "service.name" && !value.is_empty())
            .map(|(_, value)| Variable { name: RESOURCE_ATTRIBUTES.into(), value: value.clone() });
        if let Some(service) = self.variable("OTEL_SERVICE_NAME").or(from_attributes)
            && !self.is_configured("service")
        {
            self.set("service", &service.name, service.value);
        }
    }

    fn read_sampler(&mut self) {
        let Some(sampler) = self.variable(SAMPLER).filter(|_| !self.is_configured("sample")) else { return };
        let sampler = sampler.value.to_ascii_lowercase();
        if sampler == "always_off" {
            self.warn(SAMPLER, "does not stop the spans of requests that callers sample; set OTEL_SDK_DISABLED=true");
        }
        match sampler.strip_prefix("parentbased_").unwrap_or(&sampler) {
            "always_on" => self.set("sample", SAMPLER, 1.0_f64),
            "always_off" => self.set("sample", SAMPLER, 0.0_f64),
            "traceidratio" => match self.variable(SAMPLER_ARG).map(|ratio| ratio.value.parse::<f64>()) {
                Some(Ok(ratio)) if (0.0..=1.0).contains(&ratio) => self.set("sample", SAMPLER_ARG, ratio),
                Some(_) => self.warn(SAMPLER_ARG, "is ignored: expected a number between 0 and 1"),
                None => {}
            },
            _ => self.warn(SAMPLER, "is ignored: expected always_on, always_off, traceidratio or a parentbased_ form"),
        }
    }
}

/// Parses `a=1,b=2`, whose values are percent-encoded. An invalid entry yields `None`.
fn parse_pairs(text: &str) -> impl Iterator<Item = Option<(String, String)>> {
    text.split(',').filter(|entry| !entry.trim().is_empty()).map(|entry| {
        let (name, value) = entry.split_once('=')?;
        Some((name.trim().to_owned(), percent_decode_str(value.trim()).decode_utf8().ok()?.into_owned()))
    })
}
