"""The simulator must find each bug that is planted in the store.

planted-bugs.txt has a seed that finds each. If a change of the store makes it miss, the test
searches for another, which takes longer; with REWRITE_TRANSCRIPTS=1 it stores that one.
"""

import fcntl
import os
import pathlib
import re
import warnings

import pytest

from processes import SIM

SEEDS = pathlib.Path(__file__).with_name("planted-bugs.txt")
STORED = {bug: (seed, seconds) for bug, seed, seconds in (
  line.split() for line in SEEDS.read_text().splitlines() if not line.startswith("#"))}
# The backup's own comparison must notice the first two, without help from the simulator.
MESSAGES = {
  "backup-tickets-repeat": "differs from its source: the node has sent",
  "backup-ends-at-collection": "differs from its source: the source has",
  "restore-unaudited": "has succeeded, but",
}


def search(bug, first, count, seconds):
  """The seed that finds the bug, or None."""
  code, said = SIM.attempt("run", "--bug", bug, "--verify-replays", 0, "--first", first, "--seeds",
                           count, "--seconds", seconds, "--seed-timeout", "20m")
  found = re.search(r"found by seed (\d+)", said)
  assert found or code == 0, said
  if found:
    assert MESSAGES.get(bug, "") in said
    print(bug, *re.findall(rf"(?m)^seed {found[1]}: .{{0,120}}", said)[:1])
  return found and found[1]


def store(bug, seed, seconds):
  with SEEDS.open() as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    SEEDS.write_text(re.sub(rf"(?m)^{bug} .*", f"{bug} {seed} {seconds}", SEEDS.read_text()))


def test_each_bug_has_a_seed():
  assert sorted(STORED) == sorted(SIM("bugs").split())


@pytest.mark.parametrize("bug", STORED)
def test_the_bug_is_found(bug):
  seed, seconds = STORED[bug]
  if search(bug, seed, 1, seconds):
    return
  seed = search(bug, 1, 2000, seconds)
  assert seed, "no seed finds it"
  # A seed that fails anyway proves nothing.
  SIM("run", "--first", seed, "--seeds", 1, "--seconds", seconds)
  if os.environ.get("REWRITE_TRANSCRIPTS") == "1":
    store(bug, seed, seconds)
  else:
    warnings.warn(f"{SEEDS.name} is out of date: seed {seed} finds {bug}", stacklevel=1)


def test_a_seed_that_is_killed_finds_nothing():
  SIM.expect(4, "not found by 2 seeds", "run", "--bug", "old-votes-counted", "--seeds", 2,
             "--seed-timeout", "1ms")
