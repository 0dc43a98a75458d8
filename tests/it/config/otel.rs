//! OpenTelemetry's standard variables as defaults for `[traces]`.

use super::*;

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const TRACES_ENDPOINT: &str = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
const PROTOCOL: &str = "OTEL_EXPORTER_OTLP_PROTOCOL";
const HEADERS: &str = "OTEL_EXPORTER_OTLP_HEADERS";
const ATTRIBUTES: &str = "OTEL_RESOURCE_ATTRIBUTES";
const SAMPLER: &str = "OTEL_TRACES_SAMPLER";
const SAMPLER_ARG: &str = "OTEL_TRACES_SAMPLER_ARG";
const URL: &str = "http://127.0.0.1:4318/v1/traces";

/// Loads `text` with a collector in the environment, unless `env` replaces it.
fn load(text: &str, env: &[(&str, &str)]) -> Config {
    let dir = ConfigDir::new();
    let sources = sources_with_env(&[&[(ENDPOINT, "http://127.0.0.1:4318/")][..], env].concat());
    let config = Config::load(&ConfigSources { file: Some(dir.write_file("belfry.toml", text)), ..sources }).unwrap();
    let printed = format!("{config:?} {:?} {:?}", config.warnings(), config.effective_settings());
    assert!(!printed.contains("s3cret"), "{printed}");
    config
}

fn warned_keys(config: &Config) -> String {
    config.warnings().into_iter().map(|warning| warning.key).collect::<Vec<_>>().join(" ")
}

#[test]
fn variables_turn_tracing_on_or_off_and_an_unusable_one_only_warns() {
    for (env, url, warned) in [
        (vec![], Some(URL), ""),
        (vec![(ENDPOINT, ""), ("OTEL_SERVICE_NAME", "shop"), (PROTOCOL, "grpc")], None, ""),
        (vec![(TRACES_ENDPOINT, "http://127.0.0.1:1/spans/")], Some("http://127.0.0.1:1/spans/"), ""),
        (vec![(TRACES_ENDPOINT, "")], Some(URL), ""),
        (vec![(TRACES_ENDPOINT, "127.0.0.1:4317")], None, TRACES_ENDPOINT),
        (vec![(ENDPOINT, "http://user:s3cret@127.0.0.1")], None, ENDPOINT),
        (vec![("OTEL_SDK_DISABLED", "TRUE")], None, ""),
        (vec![("OTEL_SDK_DISABLED", "false")], Some(URL), ""),
        (vec![("OTEL_SDK_DISABLED", "1")], Some(URL), "OTEL_SDK_DISABLED"),
        (vec![("OTEL_TRACES_EXPORTER", "none")], None, ""),
        (vec![("OTEL_TRACES_EXPORTER", "console, otlp")], Some(URL), ""),
        (vec![("OTEL_TRACES_EXPORTER", "zipkin")], None, "OTEL_TRACES_EXPORTER"),
        (vec![("OTEL_TRACES_EXPORTER", "otlp"), (ENDPOINT, "")], None, "OTEL_TRACES_EXPORTER"),
        (vec![(PROTOCOL, "grpc")], None, PROTOCOL),
        (vec![(PROTOCOL, "grpc"), ("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "http/protobuf")], Some(URL), ""),
        (vec![(PROTOCOL, "http/json")], Some(URL), PROTOCOL),
        (vec![("OTEL_EXPORTER_OTLP_CERTIFICATE", "ca.pem")], Some(URL), "OTEL_EXPORTER_OTLP_CERTIFICATE"),
    ] {
        let config = load("", &env);
        assert_eq!((config.traces.url().as_deref(), warned_keys(&config).as_str()), (url, warned), "{env:?}");
    }
}

#[test]
fn the_sampler_sets_the_ratio() {
    for (sampler, argument, ratio, warned) in [
        ("parentbased_traceidratio", "0.25", "0.25", ""),
        ("TraceIdRatio", "0", "0", ""),
        ("traceidratio", "", "1", ""),
        ("traceidratio", "25", "1", SAMPLER_ARG),
        ("traceidratio", "NaN", "1", SAMPLER_ARG),
        ("always_on", "0.25", "1", ""),
        ("parentbased_always_off", "", "0", ""),
        ("always_off", "", "0", SAMPLER),
        ("xray", "0.25", "1", SAMPLER),
    ] {
        let config = load("", &[(SAMPLER, sampler), (SAMPLER_ARG, argument)]);
        let actual = [config.traces.sample.to_string(), warned_keys(&config)];
        assert_eq!(actual, [ratio, warned], "{sampler} {argument}");
    }
}

#[test]
fn the_service_name_comes_from_its_variable_or_else_from_the_attributes() {
    let attributes = (ATTRIBUTES, "service.name=shop%2C%20eu,broken");
    let config = load("", &[attributes]);
    assert_eq!([config.traces.service.as_str(), &warned_keys(&config)], ["shop, eu", ATTRIBUTES]);
    let config = load("", &[attributes, ("OTEL_SERVICE_NAME", "007")]);
    assert_eq!(config.traces.service, "007");
    assert_eq!(config.origin("traces.service"), Origin::Env("OTEL_SERVICE_NAME".into()));
}

#[test]
fn invalid_headers_are_left_out_and_no_value_is_printed() {
    let config = load("", &[(HEADERS, "a = Bearer%20s3cret==,s3cret,b=s3cret%0Ac: 1,")]);
    assert_eq!(config.traces.parse_headers(), [Some(("a".into(), "Bearer s3cret==".into()))]);
    assert_eq!(warned_keys(&config), HEADERS);
    let config = load("", &[(HEADERS, "a=s3cret"), ("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "b=2")]);
    assert_eq!(config.traces.parse_headers(), [Some(("b".into(), "2".into()))]);
    for (variable, warned) in [("A=s3cret", HEADERS), ("b=s3cret", "")] {
        assert_eq!(warned_keys(&load("", &[(HEADERS, variable), ("BELFRY__TRACES__HEADERS", "a: s3cret")])), warned);
    }
}

#[test]
fn the_file_and_belfry_variables_take_precedence() {
    let env = [
        (TRACES_ENDPOINT, "http://127.0.0.1:2/spans"),
        ("OTEL_SERVICE_NAME", "shop"),
        (SAMPLER, "parentbased_always_off"),
        ("OTEL_SDK_DISABLED", "true"),
        (PROTOCOL, "grpc"),
        ("BELFRY__TRACES__SAMPLE", "0.5"),
    ];
    let config = load("[traces]\nendpoint = 'http://127.0.0.1:1'\nservice = 'belfry'", &env);
    let actual = [config.traces.url().unwrap(), config.traces.service.clone(), config.traces.sample.to_string()];
    assert_eq!(actual, ["http://127.0.0.1:1/v1/traces", "belfry", "0.5"]);
    assert_eq!(warned_keys(&config), format!("OTEL_SDK_DISABLED {PROTOCOL}"));
}
