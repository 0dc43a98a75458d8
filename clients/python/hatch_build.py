import runpy
from pathlib import Path

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class Generate(BuildHookInterface):
    def initialize(self, version, build_data):
        runpy.run_path(str(Path(self.root) / "generate.py"), run_name="__main__")
