"""Lints deploy/ with the tools of those who would run it, and has Belfry check the configurations. See scripts/check-deploy."""

import fnmatch
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import tomllib
from pathlib import Path

import yaml

if not __debug__:
    sys.exit("these checks are assert statements, which PYTHONOPTIMIZE disables: unset it")

PROGRAM = str(Path(sys.argv[1]).resolve())
KEY = "a-bootstrap-key-of-0123456789-abcdef"
CHART = "deploy/helm/belfry"
RAILWAY = "deploy/railway/Dockerfile"
IMAGE = "registry.example.com:5000/shop/belfry:1.10"
RULES = "deploy/prometheus/rules.yml"
RULE_TESTS = "deploy/prometheus/rules.test.yml"
MANUAL = Path("docs/deploy.md").read_text()
# What the manual says that every recipe sets, besides an encryption key.
PRODUCTION_SETTINGS = {
    "network.proxy": "env",
}
# Seconds that a node needs after the grace period to record interrupted calls and exit.
AFTER_GRACE = 10


def run(*words, fails=False, **more):
    done = subprocess.run([str(word) for word in words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **more)
    assert (done.returncode != 0) == fails, f"{words}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done


def settings(folder, text, env):
    """What counts in a configuration that Belfry takes without a note."""
    file = folder / "belfry.toml"
    file.write_text(text)
    done = run(PROGRAM, "check-config", "--output", "json", env={**env, "BELFRY_CONFIG": str(file)}, cwd=folder)
    told = json.loads(done.stdout)
    assert not told["notes"] and not told["unread_variables"], told
    found = {one["key"]: one["value"] for one in told["settings"]}
    # check-config validates encryption keys in a variable, but does not list them.
    if env.get("BELFRY__ENCRYPTION__KEYS"):
        found["encryption.keys"] = "(set)"
    return found


def seconds(span):
    return int(span.removesuffix("s"))


def image_env():
    return dict(re.findall(r"(BELFRY__\w+)=(\S+)", Path("Dockerfile").read_text()))


def recipe(name):
    """Returns the code block that follows `<!-- recipe: NAME -->` in the manual."""
    return textwrap.dedent(re.search(rf"<!-- recipe: {name} -->\n.*?```\w+\n(.*?) *```", MANUAL, re.S)[1])


def parse_env(text):
    return dict(line.split("=", 1) for line in text.splitlines() if line)


def run_recipe(name, folder, secret_file, image=""):
    """Runs a recipe in `folder`, and returns the commands that it would have given to the platform's tools."""
    tools = ("docker", "kubectl", "helm", "systemctl", "runuser", "chgrp")
    script = f"BELFRY_IMAGE={image}\n" + "".join(f'{tool}() {{ echo {tool} "$@"; }}\n' for tool in tools)
    script += re.sub("/etc/belfry|(?<=cd )deploy/compose", str(folder), recipe(name))
    commands = run("bash", "-e", "-c", script, cwd=folder).stdout.splitlines()
    secrets = (folder / secret_file).read_text()
    assert not (folder / secret_file).stat().st_mode & 0o007, f"{name}: everyone can read {secret_file}"
    subprocess.run(["bash", "-c", script], cwd=folder, capture_output=True)
    assert (folder / secret_file).read_text() == secrets, f"{name}: repeating the recipe replaces the key"
    return [command.split() for command in commands]


def check_production_settings(name, config):
    assert "encryption.keys" in config or "encryption.keys_file" in config, f"{name}: no encryption key"
    for key, value in PRODUCTION_SETTINGS.items():
        assert config.get(key) == value, f"{name}: {key} is {config.get(key)!r} instead of {value!r}"


def check_stop_timeout(timeout, config):
    assert timeout >= seconds(config["engine.shutdown_grace"]) + AFTER_GRACE


def recipes(_):
    """This file checks every recipe in the manual, and every setting that the manual promises for them."""
    promised = set(re.findall(r"^\*\*`(\S+ = \S+)`\*\*", MANUAL, re.M))
    checked = {re.sub(r"^classes\.\w+\.", "", key) + f" = {json.dumps(value)}" for key, value in PRODUCTION_SETTINGS.items()}
    assert promised == checked, f"docs/deploy.md promises {promised}, but PRODUCTION_SETTINGS has {checked}"
    sections = re.findall(r"^## (Run .*)\n((?:(?!## ).*\n)*)", MANUAL, re.M)
    assert sections and not [title for title, text in sections if "<!-- recipe: " not in text]
    assert set(re.findall(r"<!-- recipe: (\w+) -->", MANUAL)) == set("systemd docker compose helm paas fly railway render heroku".split())


def docker(folder):
    *pull, _ = run_recipe("docker", folder, "belfry.env", IMAGE)
    (folder / "belfry.env").unlink()
    build, command = run_recipe("docker", folder, "belfry.env")
    assert pull == [["docker", "pull", IMAGE], ["docker", "tag", IMAGE, command[-1]]]
    assert build == ["docker", "build", "-t", command[-1], "."]
    env = parse_env((folder / command[command.index("--env-file") + 1]).read_text())
    found = settings(folder, "", {**image_env(), **env})
    check_production_settings("docker", found)
    check_stop_timeout(int(command[command.index("--stop-timeout") + 1]), found)


def paas(folder):
    run_recipe("paas", folder, "belfry.env")
    attached = {"PORT": "8080", "REDIS_URL": "redis://redis:6379", "DATABASE_URL": "postgres://belfry@postgres/belfry"}
    shared = {**image_env(), **attached, **parse_env((folder / "belfry.env").read_text())}
    fly = tomllib.loads(Path("deploy/fly/fly.toml").read_text())
    assert "fly secrets import <belfry.env" in recipe("fly") and fly["http_service"]["auto_stop_machines"] == "off"
    assert fly["http_service"]["internal_port"] == int(fly["env"]["PORT"])
    for image, options in [("", ""), (IMAGE, f" --image={IMAGE}")]:
        script = f'BELFRY_IMAGE={image}; cp() {{ :; }}; fly() {{ echo "$@"; }}\n{recipe("fly")}'
        assert run("bash", "-ec", script, cwd=folder).stdout.endswith(f"\ndeploy{options}\n")
    railway = parse_env(recipe("railway"))
    assert railway["RAILWAY_DOCKERFILE_PATH"] == RAILWAY
    for name, env, stop_timeout in [
        ("fly", fly["env"], fly["kill_timeout"]),
        ("railway", railway, int(railway["RAILWAY_DEPLOYMENT_DRAINING_SECONDS"])),
        ("render", parse_env(recipe("render")), 30),
        ("heroku", parse_env(recipe("heroku")), 30),
    ]:
        found = settings(folder, "", {**shared, **env})
        assert found["store.kind"] == "redis" and "history.url" in found
        check_production_settings(name, found)
        check_stop_timeout(stop_timeout, found)


def exposure(_):
    """The manual lists every route, and both it and the Ingress expose those that are called without an API key."""
    operations = json.loads(Path("docs/openapi.json").read_text())["paths"]
    table = Path("crates/api/src/routes/table.rs").read_text() + Path("crates/dashboard/src/routes.rs").read_text()
    table_paths = re.findall(r'Route::\w+\("([^"]+)"', table)
    assert table_paths, "found no paths in the route tables"
    routes = {*operations, *table_paths}
    public = {path for path, methods in operations.items() if any(one.get("security") == [{}] for one in methods.values())}
    # The routes that accept a recipient's token are those with CORS.
    for source in ("api/src/server/cors.rs", "api/src/inbox/mod.rs", "directory/src/slack/mod.rs"):
        paths = re.findall(r'"(/v1/[^"]+)"', Path("crates", source).read_text())
        assert paths, source
        public.update(paths)
    public.update(path for path in routes if path.startswith(("/u/", "/inbox")))

    rows = re.findall(r"^\| (`/.*?) \| .* \| (.*) \|$", MANUAL.split("### Network exposure")[1], re.M)
    audiences = {pattern.replace("…", "*"): audience for cell, audience in rows for pattern in re.findall("`(.*?)`", cell)}
    prefixes = yaml.safe_load(Path(CHART, "values.yaml").read_text())["ingress"]["paths"]
    for path in routes | public:
        listed = [audience for pattern, audience in audiences.items() if fnmatch.fnmatch(path, pattern)]
        assert listed, f"docs/deploy.md does not say whom to expose {path} to"
        is_listed_as_public = any(re.search("Recipients|Devices|Browsers|Providers", audience) for audience in listed)
        if path in public:
            assert is_listed_as_public, f"docs/deploy.md does not expose {path}"
            assert any(f"{path}/".startswith(f"{prefix}/") for prefix in prefixes), f"the Ingress does not expose {path}"


def image(folder):
    """Of the files that .dockerignore lets through cargo can read the workspace, and all that is embedded is among them."""
    patterns = Path(".dockerignore").read_text().split()

    def is_sent(path):
        fits = [one for one in patterns if any(fnmatch.fnmatch(path, one.lstrip("!") + end) for end in ("", "/*"))]
        return not fits or fits[-1].startswith("!")

    for path in filter(is_sent, run("git", "ls-files").stdout.splitlines()):
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, folder / path)
    run("cargo", "metadata", "--no-deps", "--offline", "--format-version=1", "--manifest-path", folder / "Cargo.toml")
    embedded_count = 0
    for source in [*folder.glob("src/**/*.rs"), *folder.glob("crates/*/src/**/*.rs")]:
        is_test = "tests" in str(source.relative_to(folder))
        for name in re.findall(r'include_(?:str|bytes)!\("([^"]+)"\)', source.read_text().split("#[cfg(test)]\nmod tests {")[0]):
            assert (source.parent / name).exists() or is_test, f".dockerignore keeps {name} from {source}"
            embedded_count += not is_test
    # crates/dashboard/build.rs packs the SDKs.
    assert all((folder / name).exists() for name in ("LICENSE", "clients/typescript/dist", "clients/python/belfry_client"))
    assert embedded_count, "found no embedded files to check"
    text = Path("Dockerfile").read_text()
    features = tomllib.loads(Path("Cargo.toml").read_text())["features"]
    image_features = re.search(r"--features (\S+)", text)[1]
    assert set(image_features.split(",")) <= set(features)
    assert f'default_features="{image_features}"' in Path("scripts/package").read_text(), "the packages have other features"
    railway = run("scripts/railway-dockerfile").stdout
    assert railway == Path(RAILWAY).read_text(), f"out of date; run: scripts/railway-dockerfile >{RAILWAY}"
    assert not re.search(r"^VOLUME|--mount", railway, re.M | re.I)
    # No shell stands between the signal and the program.
    assert 'ENTRYPOINT ["belfry"]' in text and re.search(r"^USER [1-9]", text, re.M)
    settings(folder, "", {**image_env(), "BELFRY_BOOTSTRAP_KEY": KEY})


def release(folder):
    """With stand-ins for docker and gh, the release workflow publishes every artifact that its jobs upload."""
    jobs = yaml.safe_load(Path(".github/workflows/release.yml").read_text())["jobs"]
    for job in (jobs[name] for name in jobs["publish"]["needs"]):
        uploads = [step["with"] for step in job["steps"] if "upload-artifact" in step.get("uses", "")]
        for upload in uploads:
            for arch in job["strategy"]["matrix"]["arch"] if "strategy" in job else ["any"]:
                artifact = folder / upload["name"].replace("${{ matrix.arch }}", arch)
                artifact.mkdir()
                file = f"belfry-{arch}" if upload["path"] == "dist" else upload["path"]
                (artifact / file).write_text(f"contents for {arch}\n")
                (artifact / "SHA256SUMS").write_text(run("sha256sum", file, cwd=artifact).stdout)
    tools = 'gh() { echo "$@"; }; docker() { if [ "$1" = load ]; then cat "$3"; else echo "$@"; fi; }\n'
    env = {"PATH": os.environ["PATH"], "GITHUB_REF_NAME": "v1.2.3", "GITHUB_REPOSITORY": "Shop/Belfry"}
    scripts = [step["run"] for step in jobs["publish"]["steps"] if "run" in step]
    output = "".join(run("bash", "-ec", tools + script, cwd=folder, env=env).stdout for script in scripts)
    image = re.search(r"create --tag (\S+/shop/belfry:1.2.3) \1-amd64 \1-arm64\n", output)[1]
    for arch in ("amd64", "arm64"):
        assert f"contents for {arch}\ntag localhost/belfry:latest {image}-{arch}\npush {image}-{arch}\n" in output
    assert "release create v1.2.3 dist/SHA256SUMS dist/belfry-amd64 dist/belfry-any dist/belfry-arm64 " in output
    assert output.count(": OK\n") == 3


def read_rules():
    rules = [rule for group in yaml.safe_load(Path(RULES).read_text())["groups"] for rule in group["rules"]]
    assert rules, f"{RULES} has no rules"
    return rules


def prometheus(_):
    run("promtool", "check", "config", "deploy/prometheus/prometheus.yml")
    run("promtool", "test", "rules", RULE_TESTS)
    tested = set()
    for test in yaml.safe_load(Path(RULE_TESTS).read_text())["tests"]:
        tested |= {case["alertname"] for case in test.get("alert_rule_test", []) if case.get("exp_alerts")}
        for case in test.get("promql_expr_test", []):
            if case.get("exp_samples"):
                firing = re.fullmatch(r'ALERTS\{alertname="(\w+)", alertstate="firing"\}', case["expr"])
                tested.add(firing[1] if firing else case["expr"])
    untested = {rule.get("alert") or rule["record"] for rule in read_rules()} - tested
    assert not untested, f"{RULE_TESTS} has no case in which these fire or record: {untested}"


# For each counter that a rule reads, labels that the rule selects.
COUNTER_LABELS = {
    "belfry_alerts_total": 'result="failed"',
    "belfry_claims_lapsed_total": 'provider="main", may_have_sent="yes"',
    "belfry_deliveries_ended_total": 'class="receipt", channel="email", state="expired"',
    "belfry_encryption_key_missing_total": "",
    "belfry_fingerprint_mismatches_total": 'hop="http"',
    "belfry_history_failures_total": 'operation="move"',
    "belfry_history_went_back_total": "",
    "belfry_http_requests_total": 'route="/v1/notifications", method="POST", status="503"',
    "belfry_reconcile_runs_total": 'end="findings"',
    "belfry_reloads_total": 'result="refused"',
    "belfry_repeats_near_window_total": 'hop="http"',
    "belfry_required_missed_total": 'class="code", cause="not_allowed"',
    "belfry_setup_refusals_total": 'provider="ios", why="third_party_refused"',
    "belfry_sink_lost_total": 'sink="audit"',
    "belfry_source_events_total": 'source="orders", fate="dead_letter"',
    "belfry_source_lost_total": 'source="orders"',
    "belfry_store_unreadable_total": "",
    "belfry_store_went_back_total": "",
    "belfry_task_panics_total": 'task="attempt"',
    "belfry_workflow_runs_ended_total": 'outcome="failed"',
}
# Name, a counter's samples (one a minute), and those of a metric that every scrape has. Checks start at minute 100.
QUIET_STORIES = [
    ("a failed scrape", "50x99 stale 50x99", "1x99 stale 1x99"),
    ("half an hour of failed scrapes", "50x99 stale _x29 50x69", "1x99 stale _x29 1x69"),
    ("a restart that resets the counter", "50x99 stale 0x99", "1x99 stale 1x99"),
    ("a restart that removes the series", "50x99 stale", "1x99 stale 1x99"),
    ("a new node that has counted nothing", "_x100 0x99", "_x100 1x99"),
]
# The alerts fire in minutes 125 to 135 without interruption.
FIRING_STORIES = [
    ("a new node counts before its first scrape", "_x125 1x74", "_x125 1x74"),
    ("a scrape fails while the alert fires", "_x125 1x3 stale 1x69", "_x125 1x3 stale 1x69"),
    ("a node counts during failed scrapes", "1x99 stale _x24 2x74", "1x99 stale _x24 1x74"),
    ("a restarted node counts before its first scrape", "50x123 stale 1x74", "1x123 stale 1x74"),
]
RETURNING_SERIES = (
    "a labelled series returns with its old value after a restart",
    "1x99 stale _x24 1x74",
    "1x99 stale 1x99",
)


def counter_alerts(folder):
    """Runs every alert that reads a counter through each story. One without `for` must notice a single event."""
    rules = {rule["alert"]: rule for rule in read_rules() if "alert" in rule}
    counters = {name: set(re.findall(r"belfry_\w+_total", rule["expr"])) for name, rule in rules.items()}
    assert set().union(*counters.values()) == set(COUNTER_LABELS), "COUNTER_LABELS must list the counters of the rules"
    immediate = [name for name, rule in rules.items() if counters[name] and "for" not in rule]
    labelled = [name for name in immediate if all(COUNTER_LABELS[counter] for counter in counters[name])]
    assert labelled and labelled != immediate

    def series(name, labels, values, node="a"):
        return {"series": f'{name}{{job="belfry", instance="{node}", {labels}}}', "values": values}

    def case(story, checks):
        name, counts, scrapes = story
        inputs = [series(counter, labels, counts) for counter, labels in COUNTER_LABELS.items()]
        inputs += [series(gauge, "", scrapes) for gauge in ("belfry_store_available", "belfry_build_info")]
        return {"name": name, "interval": "1m", "input_series": inputs, "promql_expr_test": checks}

    def firing_minutes(alerts, start, end, samples):
        query = f'count_over_time(ALERTS{{alertname=~"{"|".join(alerts)}", alertstate="firing"}}[{end - start}m30s])'
        return {"eval_time": f"{end}m", "expr": f"sum by (alertname) ({query})", "exp_samples": samples}

    def fires(alerts, start=125, end=135):
        # BelfryEventsLost fires for the source and for the sink.
        samples = [
            {"labels": f'{{alertname="{name}"}}', "value": (end - start + 1) * len(counters[name])} for name in alerts
        ]
        return firing_minutes(alerts, start, end, samples)

    counting = [name for name in rules if counters[name]]
    tests = [case(story, [firing_minutes(counting, 100, 199, [])]) for story in QUIET_STORIES]
    tests += [case(story, [fires(immediate), firing_minutes(counting, 190, 199, [])]) for story in FIRING_STORIES]
    tests.append(case(RETURNING_SERIES, [fires(labelled)]))
    lapsed = "belfry_claims_lapsed_total"
    pods = [series(lapsed, COUNTER_LABELS[lapsed], f"_x{start} 1x4 stale", start) for start in range(5, 50, 5)]
    checks = [fires(["BelfryClaimsLapse"], 40, 45)]
    tests.append(
        {"name": "each short-lived pod counts once", "interval": "1m", "input_series": pods, "promql_expr_test": checks}
    )
    (folder / "tests.yml").write_text(json.dumps({"rule_files": [str(Path(RULES).resolve())], "tests": tests}))
    run("promtool", "test", "rules", folder / "tests.yml")


def grafana(folder):
    queries = []
    for file in Path("deploy/grafana").glob("*.json"):
        panels = json.loads(file.read_text())["panels"]
        assert len({panel["id"] for panel in panels}) == len(panels), file
        queries += [one["expr"].replace("$__rate_interval", "5m") for panel in panels for one in panel["targets"]]
    rules = [{"record": f"query:{number}", "expr": query} for number, query in enumerate(queries)]
    assert rules
    (folder / "queries.yml").write_text(json.dumps({"groups": [{"name": "dashboards", "rules": rules}]}))
    run("promtool", "check", "rules", folder / "queries.yml")


def systemd(folder):
    text = Path("deploy/systemd/belfry.service").read_text()
    unit = folder / "belfry.service"
    unit.write_text(text.replace("/usr/local/bin/belfry", PROGRAM).replace("/bin/kill", "/bin/true"))
    # It only warns of a key that it does not know.
    said = run("systemd-analyze", "verify", unit).stderr
    assert "belfry.service" not in said, said
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
    shutil.copy("deploy/systemd/belfry.toml", folder)
    run_recipe("systemd", folder, "encryption-keys")
    found = settings(folder, (folder / "belfry.toml").read_text(), {})
    check_production_settings("systemd", found)
    check_stop_timeout(seconds(re.search(r"TimeoutStopSec=(\S+)", text)[1]), found)


def compose(folder):
    def services_with(env_file):
        words = ["--env-file", env_file, "--profile", "observe", "config", "--format", "json"]
        return json.loads(run("docker-compose", *words, cwd="deploy/compose", env={"PATH": os.environ["PATH"]}).stdout)["services"]

    def env_of(service):
        return {name: value for name, value in service["environment"].items() if value is not None}

    run_recipe("compose", folder, ".env", IMAGE)
    nodes = [node for name, node in services_with(folder / ".env").items() if name.startswith("belfry")]
    assert [(node["image"], node.get("build")) for node in nodes] == [(IMAGE, None)] * 2
    (folder / ".env").unlink()
    run_recipe("compose", folder, ".env")
    services = services_with(folder / ".env")
    for volume in (volume for service in services.values() for volume in service["volumes"]):
        assert volume["type"] != "bind" or Path(volume["source"]).exists(), volume
    for node in (services["belfry-1"], services["belfry-2"]):
        found = settings(folder, Path(node["volumes"][0]["source"]).read_text(), {**image_env(), **env_of(node)})
        assert found["store.kind"] == "redis" and node["read_only"]
        assert Path(node["build"]["context"]).samefile(".") and "image" not in node
        assert node["environment"]["BELFRY__HISTORY__PASSWORD"] == services["postgres"]["environment"]["POSTGRES_PASSWORD"]
        assert "history.url" in found and found["history.records"]
        check_production_settings("compose", found)
        check_stop_timeout(seconds(node["stop_grace_period"]), found)
    # An installation with an older .env keeps its settings.
    (folder / "older.env").write_text(f"BELFRY_BOOTSTRAP_KEY={KEY}\nREDIS_PASSWORD=a-password\nPOSTGRES_PASSWORD=another\n")
    with (folder / "older.env").open("a") as file:
        file.write(f"BELFRY__ENCRYPTION__KEYS={KEY}\n")
    env = env_of(services_with(folder / "older.env")["belfry-1"])
    assert "BELFRY__HISTORY__RECORDS" not in env


def check_ports(manifests, config, host="0.0.0.0"):
    """The Service has a port for each of Belfry's listeners, and no other."""
    container = manifests["Deployment"]["spec"]["template"]["spec"]["containers"][0]
    addresses = {port["name"]: f"{host}:{port['containerPort']}" for port in container["ports"]}
    listeners = {"http": config["http.listen"]}
    if config["integrations.smtp.enabled"]:
        listeners["smtp"] = config["integrations.smtp.listen"]
    assert {port["name"]: addresses[port["targetPort"]] for port in manifests["Service"]["spec"]["ports"]} == listeners


def check_ingress(manifests):
    """The Ingress leads to the Service over TLS, and by default exposes neither the dashboard nor the metrics."""
    ingress = manifests["Ingress"]["spec"]
    (rule,) = ingress["rules"]
    assert ingress["tls"] == [{"hosts": [rule["host"]], "secretName": "belfry-tls"}]
    service = {"name": manifests["Service"]["metadata"]["name"], "port": {"name": "http"}}
    backends = {path["path"]: path["backend"]["service"] for path in rule["http"]["paths"]}
    assert backends == {"/v1": service, "/u": service, "/inbox.js": service}


def helm(folder):
    assert "secret.name" in run("helm", "template", "shop", CHART, fails=True).stderr
    least = ["--set", "image.repository=example.com/belfry,redis.url=redis://redis:6379,secret.name=belfry"]
    most = ["--values", "deploy/helm/example-values.yaml", "--set-file", f"prometheusRule.rules={RULES}"]
    secrets = {"redis-password": "a-password", "smtp-password": "a-password", "ops-chat": "https://hooks.slack.com/services/x"}
    secrets["history-password"] = "a-password"
    create_secret, install = run_recipe("helm", folder, "belfry.env", IMAGE)
    assert "--from-env-file=belfry.env" in create_secret
    secrets.update(parse_env((folder / "belfry.env").read_text()))
    documented = install[install.index(CHART) + 1 :]
    for name, text in secrets.items():
        (folder / name).write_text(text)
    for missing, enabled in [("ingress.host", "ingress.enabled"), ("smtp.tlsSecret", "smtp.enabled")]:
        assert missing in run("helm", "template", "shop", CHART, *least, "--set", f"{enabled}=true", fails=True).stderr
    certificate = ["-newkey", "ed25519", "-nodes", "-subj", "/CN=belfry", "-keyout", "tls.key", "-out", "tls.crt"]
    run("openssl", "req", "-x509", *certificate, cwd=folder)
    for values in (least, documented, most):
        run("helm", "lint", "--strict", CHART, *values)
        rendered = run("helm", "template", "shop", CHART, *values).stdout
        made = {one["kind"]: one for one in yaml.safe_load_all(rendered) if one}
        # There is no schema of the Prometheus Operator's kinds.
        own = [one for one in made.values() if "coreos" not in one["apiVersion"]]
        (folder / "all.yaml").write_text(yaml.safe_dump_all(own))
        # It only warns about a resource for which it has no schema.
        validated = run("kubernetes-validate", "--strict", folder / "all.yaml").stdout
        assert validated.count(" passed for resource ") == len(own), validated
        pod = made["Deployment"]["spec"]["template"]["spec"]
        assert (pod["containers"][0]["image"] == IMAGE) == (values is documented)

        def here(text):
            return re.sub(r"/run/secrets/belfry(-smtp)?", str(folder), text)

        env = {one["name"]: here(one.get("value", KEY)) for one in pod["containers"][0]["env"]}
        assert {"name": "BELFRY_POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}} in pod["containers"][0]["env"]
        config = here(made["ConfigMap"]["data"]["belfry.toml"])
        check_ports(made, settings(folder, config, {**image_env(), **env, "BELFRY_POD_IP": "fd00::7"}), "[::]")
        found = settings(folder, config, {**image_env(), **env, "BELFRY_POD_IP": "10.0.0.7"})
        assert found["store.kind"] == "redis" and "PodDisruptionBudget" in made
        assert ("history.url" in found) == ("10.0.0.0/8" in str(found["http.trusted_proxies"])) == (values is most)
        assert found["history.records"] == (values is most)
        if values is least:
            # Upgrading the chart adds no key by itself.
            assert not [name for name in env if "ENCRYPTION" in name]
        else:
            check_production_settings("helm", found)
        assert pod["terminationGracePeriodSeconds"] > seconds(found["engine.shutdown_grace"]) + AFTER_GRACE
        assert ("Ingress" in made) == found["integrations.smtp.enabled"] == (values is most)
        assert pod.get("serviceAccountName") == ("belfry" if values is most else None)
        check_ports(made, found)
    check_ingress(made)
    mounts = {one["name"]: one["mountPath"] for one in pod["containers"][0]["volumeMounts"]}
    volumes = {one["name"]: one for one in pod["volumes"]}
    assert volumes["smtp-tls"]["secret"]["secretName"] == "belfry-smtp-tls"
    assert here(mounts["smtp-tls"]) + "/tls.crt" == found["integrations.smtp.certificate_file"]
    assert made["PrometheusRule"]["spec"] == yaml.safe_load(Path(RULES).read_text())
    assert {"HorizontalPodAutoscaler", "ServiceMonitor"} <= set(made) and "replicas" not in made["Deployment"]["spec"]


CHECKS = [(check, None) for check in (recipes, exposure, image, docker, paas, release, prometheus, counter_alerts, grafana, systemd)]
for check, tool in [*CHECKS, (compose, "docker-compose"), (helm, "helm")]:
    if tool and not shutil.which(tool):
        print(f"skipped: deploy/{check.__name__}, because {tool} is not installed (conda-forge has it)")
        continue
    with tempfile.TemporaryDirectory() as name:
        check(Path(name))
    print(f"ok: {check.__name__}")
