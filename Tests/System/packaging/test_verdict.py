"""The verdict of `scripts/test.sh`, with stand-ins for the build and the program of the tests."""

import pathlib
import shutil

import pytest

from processes import ROOT, Command

ISSUE = "✘ Test a() recorded an issue at A.swift:1:1: Expectation failed: no\n"


@pytest.mark.parametrize(("output", "code", "verdict"), [
  ("✔ Test a() passed after 1 seconds.\n✔ Test run with 1 test passed", 0, "PASSED: 1 passed"),
  (f"{ISSUE * 2}✘ Test a() failed after 1 seconds.\n✘ Test run with 1 test failed", 1, " 1 failed"),
  (ISSUE, 0, "the tests ended early"),
], ids=["passes", "fails", "exits"])
def test_only_a_complete_run_passes(output, code, verdict):
  for folder in ("scripts", ".ci"):
    shutil.copytree(f"{ROOT}/{folder}", folder)
  for folder in ("Tests/ATests", ".build/release"):
    pathlib.Path(folder).mkdir(parents=True)
  pathlib.Path("scripts/build.sh").write_text("#!/bin/sh\n")
  program = pathlib.Path(".build/release/shardkvPackageTests.xctest")
  program.write_text(f"#!/bin/sh\necho '{output}'\nexit {code}\n")
  program.chmod(0o755)
  Command("scripts/test.sh").expect(0 if "PASSED" in verdict else 1, verdict, "ATests")


def test_the_build_names_an_unknown_target():
  Command(f"{ROOT}/scripts/build.sh").expect(64, "'shardkv-clii'", "shardkv-sim", "shardkv-clii")
