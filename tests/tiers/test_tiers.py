"""Mistakes planted in a small tiers file, which scripts/test-tiers must find."""

import runpy
import unittest
from pathlib import Path

SCRIPT = runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/test-tiers"))
Test = SCRIPT["Test"]
TIERS = SCRIPT["Tiers"]("""
[default]
tests.it = ["kill::once"]
[groups.crash]
tests.it = ["kill::*"]
[ignored]
tests.it = ["upgrade::*"]
""")
RUN = {Test("it", "kill::once"), Test("it", "kill::often"), Test("it", "send"), Test("other", "kill::often")}
IGNORED = {Test("it", "upgrade::rolls_back")}


class TiersTest(unittest.TestCase):
    def assert_problem(self, tests, selected, start):
        (problem,) = TIERS.problems(tests, selected)
        self.assertTrue(problem.startswith(start), problem)

    def test_a_complete_file_has_no_problem(self):
        self.assertEqual(list(TIERS.problems(RUN | IGNORED, RUN)), [])

    def test_a_test_that_nothing_runs_is_found(self):
        self.assert_problem(RUN | IGNORED | {Test("it", "forgotten")}, RUN, "it forgotten is in no tier")

    def test_a_pattern_without_a_test_is_found(self):
        self.assert_problem(RUN, RUN, "it upgrade::* matches no test")

    def test_only_slow_tests_of_the_default_tier_are_reported(self):
        times = {"kill::once": 12, "kill::often": 90, "send": 9.5}
        cases = "".join(f'<testcase classname="it" name="{name}" time="{time}"/>' for name, time in times.items())
        lines = SCRIPT["slow_default_tests"](TIERS, f"<testsuites>{cases}</testsuites>")
        self.assertEqual(list(lines), ["slow default test: 12 s it kill::once"])


if __name__ == "__main__":
    unittest.main()
