"""`bench/run`: each benchmark explains itself, and all end alike if a program is missing."""

import os
import pathlib
import re
import shutil

import pytest

from processes import ROOT, Command

RUN = f"{ROOT}/bench/run"
NAMES = re.findall(r"(?m)^  ([a-z-]+)  ", Command(RUN).expect(0, "Usage"))


@pytest.mark.parametrize("name", NAMES)
def test_help_is_about_the_benchmark(name):
  said = Command(RUN).expect(0, "", name, "--help")
  assert said.startswith(f"usage: bench/run {name} ") or "the long form of the test" in said


@pytest.mark.parametrize("name", NAMES)
def test_without_our_programs(name, folder):
  words = [name, *{"disk": ["flips"], "versions": [folder]}.get(name, [])]
  # Some look for their other tools first.
  code, said = Command(RUN).attempt(*words, SHARDKV_BIN=str(folder))
  assert code == os.EX_UNAVAILABLE and re.search("not there|is missing", said), said


@pytest.mark.parametrize(("words", "tool"), [
  ("redis-benchmark", "redis-server"), ("cost", "valgrind"), ("disk stall", "strace"),
  ("cache", "redis-server")])
def test_without_a_tool(words, tool, folder):
  (folder / "bin").mkdir()
  for name in {name for path in ("/usr/bin", "/bin") for name in os.listdir(path)} - {tool}:
    (folder / "bin" / name).symlink_to(shutil.which(name) or name)
  code, said = Command(RUN).attempt(*words.split(), PATH=str(folder / "bin"))
  assert code == os.EX_UNAVAILABLE and tool in said, said


@pytest.mark.parametrize("words", [
  "failover --bogus", "failover -k nosuch", "versions --rounds 0 x", "versions --requests -5 x",
  "versions --size 1 x", "transactions --seconds nan", "size 0"])
def test_wrong_arguments(words):
  Command(RUN).expect(os.EX_USAGE, "", *words.split())


def test_the_guide_has_the_sizes_that_are_measured():
  def rows(text):
    found = re.findall(r"(?m)^\| ([^|]+) \| ([\d,]+) \| [\d.]+ GiB", text)
    return {name: int(size.replace(",", "")) for name, size in found}

  measured = rows(Command(RUN).expect(0, "", "sizing", "--items", 20_000))
  guide = rows(pathlib.Path(ROOT, "docs/guides/deploying.md").read_text())
  assert len(guide) == 4 and measured == pytest.approx(guide, rel=0.15)
