"""The simulator must find the bugs that are planted in the store. --long looks for all of them."""

import re

from processes import SIM

# Bugs that a few seeds find, with the virtual seconds of each seed.
QUICK = {
  "vote-not-durable": 60, "match-from-sent": 60, "read-before-own-term": 60, "changes-unfenced": 60,
  "removed-leader-goes-on": 60, "swaps-deadlock": 60, "versions-reset": 60,
  "withdrawals-ignored": 8, "level-assumed": 8, "departures-unnoticed": 8,
  "reads-unchecked": 8, "guesses-trusted": 8, "pipelines-reordered": 8,
  "commits-unchecked": 8, "flushes-unlocked": 8, "cuts-unpaused": 8, "cuts-without-decisions": 8,
  "reads-replaced-entries": 60, "replays-uncommitted": 60, "stored-memberships-forgotten": 60,
  "slow-watchers-skip": 12, "progress-overtakes": 12, "compaction-unnoticed": 12,
  "expiry-ignores-renewals": 20, "arrived-leases-untimed": 12, "namespace-revisions-repeat": 8,
  "restored-revisions-repeat": 8, "namespace-writes-repeat": 12, "fences-unlocked": 12,
}


def pytest_generate_tests(metafunc):
  metafunc.parametrize("bug", SIM("bugs").split() if metafunc.config.option.long else QUICK)


def test_the_bug_is_found(bug, size):
  code, said = SIM.attempt(
    "run", "--bug", bug, "--verify-replays", 0, "--seeds", size(200, 2000), "--seconds",
    size(QUICK.get(bug), 60))
  assert code in (3, 4, 5), said
  seed = re.search(r"found by seed (\d+)", said)[1]
  print(bug, *re.findall(rf"(?m)^seed {seed}: .{{0,120}}", said)[:1])
