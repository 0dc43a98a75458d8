"""Programs written for the last release keep working, and the hand-written types match the API."""

import functools
import importlib
import json
import unittest
from pathlib import Path
from typing import get_args, is_typeddict

import released
from belfry_client import AsyncBelfry, AsyncMailbox, Belfry, Mailbox, params
from belfry_client.generated.models import NewNotification, Recipient


def breaking_changes(old, new):
    """Lists the ways in which a call with the parameters `old` could fail, or mean something else, with `new`."""
    names = [parameter.rstrip("=") for parameter in new]
    for position, parameter in enumerate(old):
        name = parameter.rstrip("=")
        if name not in names:
            yield f"{name} is gone"
        elif not name.startswith("*") and names.index(name) != position:
            yield f"{name} has moved"
    for parameter in new:
        if not parameter.endswith("=") and not parameter.startswith("**") and parameter not in old:
            yield f"{parameter} is now required"


class Released(unittest.TestCase):
    def test_every_released_function_class_and_argument_is_still_there(self):
        problems, count = [], 0
        for module, name, old in released.released_api():
            count += 1
            try:
                value = functools.reduce(getattr, name.split("."), importlib.import_module(module))
            except ImportError, AttributeError:
                problems.append(f"{module}:{name} is gone")
                continue
            if old is not None:
                problems += [f"{module}:{name}: {why}" for why in breaking_changes(old, released.parameters(value))]
        self.assertFalse(problems, "\n".join(problems))
        self.assertGreater(count, 500)

    def test_the_comparison_notices_breaking_changes(self):
        self.assertEqual(list(breaking_changes(["a", "b=", "*c="], ["a=", "b=", "d=", "*c=", "**rest"])), [])
        found = list(breaking_changes(["a", "b=", "*c="], ["a", "d", "b="]))
        self.assertEqual(found, ["b has moved", "*c is gone", "d is now required"])

    def test_a_new_field_does_not_displace_positional_arguments(self):
        self.assertEqual(NewNotification("receipt", Recipient(), ["sms"]).to_dict()["channels"], ["sms"])

    def test_every_module_can_be_imported(self):
        self.assertIn(":AsyncBelfry.aclose(self)", released.public_api())

    def test_the_sync_and_async_clients_have_the_same_methods(self):
        def methods(client):
            names = {name for name in dir(client) if not name.startswith("_")} - {"close"}
            return {name: released.parameters(getattr(client, name)) for name in names}

        self.assertEqual(methods(AsyncBelfry), methods(Belfry))
        self.assertEqual(methods(AsyncMailbox), methods(Mailbox))

    def test_keyword_arguments_match_the_openapi_document(self):
        schemas = json.loads(Path("openapi.json").read_text("utf-8"))["components"]["schemas"]
        for name, value in vars(params).items():
            if is_typeddict(value) and not name.startswith("_"):
                fields = {field.removesuffix("_") for field in value.__annotations__}
                self.assertEqual(fields, set(schemas[name]["properties"]), name)
        self.assertCountEqual(get_args(params.Channel), schemas["ChannelAsked"]["enum"])
