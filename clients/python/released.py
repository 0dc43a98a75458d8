"""Records the Python SDK's public names and signatures at a release, and keeps generated models compatible with them.

At a release, run `python released.py` in this folder, which updates released.txt.
"""

import ast
import importlib
import inspect
import itertools
import pkgutil
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

RECORD = Path(__file__).with_name("released.txt")


def parameters(function: Callable[..., object]) -> list[str]:
    """Lists parameter names. `=` marks an optional one, a leading `*` a keyword-only one, and `**` the rest."""
    prefixes = {"KEYWORD_ONLY": "*", "VAR_POSITIONAL": "**", "VAR_KEYWORD": "**"}
    return [
        prefixes.get(parameter.kind.name, "") + name + ("" if parameter.default is parameter.empty else "=")
        for name, parameter in inspect.signature(function).parameters.items()
    ]


def describe(name: str, value: object) -> Iterator[str]:
    if inspect.isfunction(value):
        yield f"{name}({' '.join(parameters(value))})"
    elif inspect.isclass(value):
        for member, method in inspect.getmembers(value, inspect.isfunction):
            # Every generated model has to_dict.
            if member == "__init__" or not (member.startswith("_") or member == "to_dict"):
                yield from describe(f"{name}.{member}", method)
        if not inspect.isfunction(value.__init__):
            yield name


def public_api() -> Iterator[str]:
    package = importlib.import_module("belfry_client")
    for name in package.__all__:
        yield from describe(f":{name}", getattr(package, name))
    for found in pkgutil.walk_packages(package.__path__, "belfry_client."):
        module = found.name.removeprefix("belfry_client")
        for name, value in vars(importlib.import_module(found.name)).items():
            if not name.startswith("_") and getattr(value, "__module__", None) == found.name:
                yield from describe(f"{module}:{name}", value)


def released_api() -> Iterator[tuple[str, str, list[str] | None]]:
    """Yields the module, the dotted name and, for a function, the parameters of everything recorded."""
    for line in RECORD.read_text("utf-8").splitlines():
        module, name, *signature = re.split(r"[:(]", line.removesuffix(")"))
        yield f"belfry_client{module}", name, signature[0].split() if signature else None


def released_models() -> Iterator[tuple[str, str, list[str]]]:
    """Yields the module, the class name and the fields of each released model. `=` marks an optional field."""
    for module, name, signature in released_api():
        if ".models." in module and name.endswith(".__init__") and signature:
            yield module, name.removesuffix(".__init__"), signature[1:]


def relax_required(schemas: dict[str, Any]) -> None:
    """Leaves required only the leading properties that were released as required and still are."""
    for _, name, fields in released_models():
        if "required" in schemas.get(name, {}):
            required = {field.lower().replace("-", "_"): field for field in schemas[name]["required"]}
            kept = itertools.takewhile(required.__contains__, (field.removesuffix("_") for field in fields))
            schemas[name]["required"] = [required[field] for field in kept]


def restore_field_order(root: Path) -> None:
    """Moves each model's released fields first. The generator sorts fields, which shifts positional arguments."""
    for module, name, fields in released_models():
        path = root / f"{module.replace('.', '/')}.py"
        source = path.read_text("utf-8")
        (model,) = (node for node in ast.parse(source).body if isinstance(node, ast.ClassDef) and node.name == name)
        declared = [node for node in model.body if isinstance(node, ast.AnnAssign)]
        if not declared:
            continue
        by_name = {ast.unparse(node.target): f"    {ast.unparse(node)}" for node in declared}
        lines = source.split("\n")
        released = [by_name.pop(field.rstrip("=")) for field in fields]
        lines[declared[0].lineno - 1 : declared[-1].end_lineno] = [*released, *by_name.values()]
        path.write_text("\n".join(lines), "utf-8")


def record() -> None:
    """Keeps the earlier names that `public_api` no longer lists, such as a class that is now only re-exported."""
    lines = {line.partition("(")[0]: line for line in public_api()}
    for line in RECORD.read_text("utf-8").splitlines():
        lines.setdefault(line.partition("(")[0], line)
    RECORD.write_text("".join(f"{line}\n" for line in lines.values()), "utf-8")


if __name__ == "__main__":
    record()
