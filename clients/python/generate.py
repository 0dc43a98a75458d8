"""Makes belfry_client/generated from docs/openapi.json by openapi-python-client. Whatever that would leave out fails."""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
# The generator has no form for other bodies than these.
BODIES = {"application/json", "application/x-www-form-urlencoded", "multipart/form-data", "application/octet-stream"}


def named(part, schemas, found):
    """Adds the names of the schemas that `part` leads to."""
    for name in set(re.findall(r'"#/components/schemas/([^"]+)"', json.dumps(part))) - found:
        found.add(name)
        named(schemas[name], schemas, found)
    return found


def joined(schema, schemas):
    """One object of those of an `allOf`, which the generator cannot do within a `oneOf`."""
    whole = {"type": "object", "properties": {}, "required": []}
    for part in schema["allOf"]:
        part = schemas[part["$ref"].rsplit("/", 1)[1]] if "$ref" in part else part
        whole["properties"] |= part.get("properties", {})
        whole["required"] += part.get("required", [])
    return whole


def prepared(document):
    """The document as the generator can take it, and the media types that it is to take for others."""
    schemas = document["components"]["schemas"]
    operations = [operation for item in document["paths"].values() for operation in item.values()]
    for schema in schemas.values():
        if "oneOf" in schema:
            schema["oneOf"] = [joined(one, schemas) if "allOf" in one else one for one in schema["oneOf"]]
    # A newer server may answer with a state or a channel that is new, and generated enums refuse those.
    responses = [document["components"]["responses"], *(operation["responses"] for operation in operations)]
    for name in named(responses, schemas, set()):
        schemas[name].pop("enum", None)
    overrides = {"application/openmetrics-text": "text/plain"}
    for operation in operations:
        content = operation.get("requestBody", {}).get("content", {})
        others = [kind for kind in content if kind not in BODIES]
        if others and len(others) == len(content):
            overrides[others[0]] = "application/octet-stream"
            content[others.pop(0)] = {"schema": {"type": "string", "format": "binary"}}
        for kind in others:
            del content[kind]
    return document, overrides


def main():
    document, overrides = prepared(json.loads((HERE / "../../docs/openapi.json").read_text(encoding="utf-8")))
    settings = {"post_hooks": [], "literal_enums": True, "content_type_overrides": overrides}
    with tempfile.TemporaryDirectory() as folder:
        source, config = Path(folder, "openapi.json"), Path(folder, "config.json")
        source.write_text(json.dumps(document))
        config.write_text(json.dumps(settings))
        command = [sys.executable, "-m", "openapi_python_client", "generate", "--path", source, "--config", config]
        command += ["--meta", "none", "--overwrite", "--fail-on-warning"]
        subprocess.run([*command, "--output-path", HERE / "belfry_client/generated"], check=True)


if __name__ == "__main__":
    main()
