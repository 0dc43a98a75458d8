"""Planted mistakes that scripts/support/test-tiers must find."""

import runpy
import unittest
from pathlib import Path

SCRIPT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/support/test-tiers"))
SCRIPT["GROUPS"].clear()
SCRIPT["GROUPS"]["crash"] = {"slow_modules": ["kill"]}
SCRIPT["TIERS"]["ignored"] = ["upgrade"]
TESTS = ["send", "kill::often", "upgrade::rolls_back"]


class TiersTest(unittest.TestCase):
    def assert_problem(self, tests: list[str], left_out: list[str], start: str) -> None:
        (problem,) = SCRIPT["problems"](tests, left_out)
        self.assertTrue(problem.startswith(start), problem)

    def test_a_complete_file_has_no_problem(self) -> None:
        self.assertEqual(list(SCRIPT["problems"](TESTS, ["upgrade::rolls_back"])), [])

    def test_a_test_that_nothing_runs_is_found(self) -> None:
        self.assert_problem(TESTS, ["send"], "send is in no tier")

    def test_a_module_without_a_test_is_found(self) -> None:
        self.assert_problem(["killed::often", "upgrade::rolls_back"], [], "The module kill has no test")

    def test_only_slow_tests_are_reported(self) -> None:
        cases = '<testcase classname="it" name="kill" time="12"/><testcase classname="it" name="send" time="9.5"/>'
        lines = SCRIPT["slow_tests"](f"<testsuites>{cases}</testsuites>")
        self.assertEqual(list(lines), ["slow default test: 12 s it kill\n"])


if __name__ == "__main__":
    unittest.main()
