"""The hand-written signatures match each other and the API."""

import importlib
import inspect
import json
import pkgutil
import unittest
from pathlib import Path
from typing import get_args, is_typeddict

import belfry_client
from belfry_client import AsyncBelfry, AsyncMailbox, Belfry, Mailbox, params


def parameters(function):
    return [(each.name, each.kind, each.default) for each in inspect.signature(function).parameters.values()]


class Signatures(unittest.TestCase):
    def test_every_module_can_be_imported(self):
        modules = [found.name for found in pkgutil.walk_packages(belfry_client.__path__, "belfry_client.")]
        self.assertIn("belfry_client.generated.api.brands.put_brand", modules)
        for module in modules:
            importlib.import_module(module)

    def test_the_sync_and_async_clients_have_the_same_methods(self):
        def methods(client):
            names = {name for name in dir(client) if not name.startswith("_")} - {"close"}
            return {name: parameters(getattr(client, name)) for name in names}

        self.assertEqual(methods(AsyncBelfry), methods(Belfry))
        self.assertEqual(methods(AsyncMailbox), methods(Mailbox))

    def test_keyword_arguments_match_the_openapi_document(self):
        schemas = json.loads(Path("openapi.json").read_text("utf-8"))["components"]["schemas"]
        for name, value in vars(params).items():
            if is_typeddict(value) and not name.startswith("_"):
                fields = {field.removesuffix("_") for field in value.__annotations__}
                self.assertEqual(fields, set(schemas[name]["properties"]), name)
        self.assertCountEqual(get_args(params.Channel), schemas["ChannelAsked"]["enum"])
