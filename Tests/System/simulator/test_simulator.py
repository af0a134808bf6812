"""What shardkv-sim finds, how it exits, and where it says why."""

import pathlib

import pytest

from processes import SIM, Command

HISTORY = Command("awk", "-f", pathlib.Path(__file__).with_name("make-history.awk"))


@pytest.mark.slow
@pytest.mark.parametrize("options, seeds", [
  ("--first 21", (40, 1000)), ("--seconds 20 --focus transactions", (60, 2000)),
  ("--seconds 20 --focus fields", (30, 1000)), ("--seconds 20 --focus namespaces", (30, 3000)),
  ("--focus transfers", (30, 2000)), ("--seconds 8 --focus pipelines", (30, 3000)),
  ("--seconds 20 --focus follower-reads", (20, 3000)),
  ("--seconds 20 --focus databases", (15, 1000)),
], ids=["everything", "transactions", "fields", "namespaces", "transfers", "pipelines",
        "follower-reads", "databases"])
def test_random_clusters(size, options, seeds):
  # At the low priority of this folder, a seed may wait for a processor for minutes.
  SIM.expect(0, "failures=0", "run", "--seeds", size(*seeds), "--seed-timeout", "20m",
             *options.split())


@pytest.mark.parametrize("words, code, text", [
  ("run --seeds 3 --seconds 8 --verify-replays 2", 0, "failures=0 replayed=2 "),
  ("run --seeds 1 --seconds 8 --verify-replays 0", 0, "failures=0 replayed=0 "),
  ("run --minutes 5 --seeds 1 --seconds 8", 0, "seeds=1 failures=0"),
  ("run --minutes 0.01 --seconds 8", 0, "failures=0"),
  # The first seed must find the canary: a simulator that misses it sees nothing.
  ("run --seeds 1 --bug canary", 3, "bug canary: found by seed 1"),
  ("run --seeds 1 --bug old-votes-counted", 0, "seed 1: fine"),
  ("run --seeds 1 --seed-timeout 1ms", 4, "killed after 0.001 s"),
  ("replay 5 --seconds 8", 0, "seed 5: fine"),
  ("bugs", 0, "stale-read"),
  ("run --seeds many", 64, "expected a whole number"),
  ("run --minutes -1", 64, "is not a number above 0"),
  ("run --seed-timeout soon", 64, "expected a duration"),
  ("replay x", 64, "is not a seed"),
  ("run --bug no-such-bug", 64, "stale-read"),
  ("no-such-command", 64, ""),
  ("check", 64, ""),
  ("check none", 64, "cannot read none"),
  ("check -", 64, "there is nothing to check"),
])
def test_exit_code(words, code, text):
  SIM.expect(code, text, *words.split())


def history(variables):
  return HISTORY(*(word for variable in variables.split() for word in ("-v", variable)))


# The limits are a few times the steps that a search takes: it must not begin to try more orders.
@pytest.mark.parametrize("variables, steps", [
  ("operations=50000 clients=32 keys=100 unknown=2 mix=5,2,2,1,1", 6000),
  ("operations=50000 clients=32 keys=100 unknown=2 versions=1", 6000),
  ("operations=4000 clients=50 keys=1 unknown=2", 10_000_000),
  ("operations=20000 clients=32 keys=100 mix=1,0,9,0,0 bytes=200", 6000),
])
def test_a_linearizable_history_is_accepted(variables, steps):
  SIM.expect(0, '"verdict":"linearizable"', "check", "--json", "--steps", steps, "-",
             given=history(variables))


def test_a_wrong_history_is_explained():
  lines = history("operations=5000 clients=32 keys=20 unknown=2 wrong=1")
  file = pathlib.Path("history")
  file.write_text(lines)
  SIM.expect(3, "have no order", "check", file)
  SIM.expect(3, '"counterexample":[{"client"', "check", "--json", file)
  SIM.expect(4, "undecided after 5 steps", "check", "--steps", 5, file)
  file.write_text(
    lines + '{"client":1,"op":"get","key":"k","call":2,"return":1,"result":"ok","output":null}\n')
  SIM.expect(64, 'line 5001: the field "return" is before "call"', "check", file)
