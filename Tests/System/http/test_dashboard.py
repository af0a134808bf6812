"""The dashboard of a node in Chromium, with documents made here for states of a cluster."""

import base64
import time

import pytest

import dashboard
from dashboard import Document

pytestmark = pytest.mark.needs("chromium")

SHARDS = 64
GIB = 1 << 30
# A key that would be markup, were it not shown as text.
MARKUP = "<img src=x onerror=alert(1)>"


def history(group: int, place: int, falls: bool) -> Document:
  """With `falls` the leader was lost a minute ago, and another leads since."""
  now = int(time.time() * 1000)
  lost = 12 if falls else 0

  def series(seconds: int, count: int) -> Document:
    def column(usual: int, unusual: int) -> list[int]:
      values = [usual + each * 7 % 90 if usual else 0 for each in range(count)]
      if lost and seconds == 5:
        values[-lost] = unusual
      return values

    none = [0] * count
    writes = column(4_000 * seconds, 2_700 * seconds) if group else none
    return {
      "seconds": seconds, "end": now, "writes": writes,
      "requests": writes if place == 2 else none, "errors": column(0, 310) if place == 2 else none,
      "medianMicroseconds": column(400, 900), "slowMicroseconds": column(2_100, 880_000),
    }

  events = []
  if falls and group == 1:
    events = [
      {"time": now - 60_900, "kind": "log",
       "text": "lost the connection to 10.0.1.1:7101: connection reset"},
      {"time": now - 60_000 + place, "kind": "leader",
       "text": "10.0.1.2:7101 leads in term 8; 10.0.1.1:7101 led before"}]
  if not group and place == 1:
    events = [{"time": now - 500_000, "kind": "change",
               "text": "configuration 4: join of group 2, asked by user 'ada' at 10.0.9.9:40112"}]
  return {"series": [series(60, 60), series(5, 120)], "events": events}


def replica(group: int, place: int, role: str | None, **more: object) -> Document:
  """One that does not answer has no role. With `falls` it saw a leader fail."""
  falls = bool(more.pop("falls", False))
  known = {"address": f"10.0.{group}.{place}:7101", "id": f"{group:08x}{place:08x}"}
  if role is None:
    return {**known, "answers": False}
  return {
    **known, "answers": True, "role": role, "term": 7, "appliedIndex": 120_400,
    "commitIndex": 120_400, "firstIndex": 90_001, "lastIndex": 120_400, "snapshotIndex": 100_000,
    "lag": 0, "journalBytes": 48 << 20, "snapshotBytes": 31 << 20, "diskFree": 78 * GIB,
    "diskTotal": 252 * GIB, "diskRoom": "enough", "memoryUsed": 310 << 20, "memoryLimit": 8 * GIB,
    "memoryRoom": "enough", "configuration": 4, "comparedIndex": 120_000, "agreeing": 3,
    "differed": 0, "split": False, "doubt": None, "counters": {"requests": 1_000},
    "version": "0.2.0", "commit": "b348f7b", "uptimeSeconds": 90_061,
    "history": history(group, place, falls), **more,
  }


def shard(number: int, status: str = "Serving", owned: bool = True) -> Document:
  keys = 400 + number * 7_919 % 1_500
  return {"shard": number, "status": status, "owned": owned, "keys": keys, "bytes": keys * 310}


def group(
  number: int, replicas: list[Document], shards: list[Document], survives: int = 1
) -> Document:
  leader = next((each["address"] for each in replicas if each.get("role") == "leader"), None)
  return {
    "group": number, "member": True, "weight": 1, "drained": False, "leader": leader, "term": 7,
    "survives": max(0, survives), "hasMajority": survives >= 0, "configuration": 4,
    "room": "enough", "unappliedEntries": None,
    "replicas": replicas, "shards": shards,
  }


def trio(number: int, **more: object) -> list[Document]:
  return [replica(number, 1, "leader", **more), replica(number, 2, "follower", **more),
          replica(number, 3, "follower", **more)]


def load(led: list[int]) -> Document:
  """What `shardkv-cli hot --json` prints: only groups with a leader can tell."""
  shards = [{"shard": each, "group": 1 + each // 32, "reads": 900 - each * 13,
             "writes": 300 - each * 4, "bytes": 90_000} for each in range(SHARDS)]
  groups = [{"group": each, "reads": 12_000 + each * 900, "writes": 4_100, "bytes": 9 << 20}
            for each in led]
  keys = [{"key": MARKUP, "shard": 9, "group": 1, "requests": 640},
          {"key": {"b64": "AP9c"}, "shard": 40, "group": 2, "requests": 212}]
  return {
    "requests": sum(each["reads"] + each["writes"] for each in groups), "groups": groups,
    "shards": [each for each in shards if each["group"] in led],
    "keys": [each for each in keys if each["group"] in led],
    "unknown": [] if led[:1] != [2] else ["The load of group 1 is unknown: it has no leader."],
    "advice": None,
  }


def cluster(*groups: Document, **more: object) -> Document:
  return {
    "cluster": "a0be3cf5198ecb65", "configuration": 4, "policy": "balanced", "healthy": True,
    "available": True, "unserved": [], "summary": ["Every group survives 1 failure."],
    "groups": [group(0, trio(0), []), *groups], "moves": [],
    "load": load([each["group"] for each in groups if each["leader"]]), **more,
  }


def first(replicas: list[Document] | None = None, survives: int = 1) -> Document:
  return group(1, replicas or trio(1), [shard(each) for each in range(32)], survives)


def second() -> Document:
  return group(2, trio(2), [shard(each) for each in range(32, SHARDS)])


def one_down() -> Document:
  replicas = [replica(1, 1, None), replica(1, 2, "leader", falls=True, term=8),
              replica(1, 3, "follower", falls=True, term=8, appliedIndex=118_000, lag=2_400)]
  return cluster(first(replicas, survives=0), second(), healthy=False, summary=[
    "The controllers survive 1 failure.",
    "Group 1 survives no failure (10.0.1.1:7101 does not answer).", "Group 2 survives 1 failure."])


def majority_lost() -> Document:
  replicas = [replica(1, 1, None), replica(1, 2, None), replica(1, 3, "preCandidate")]
  return cluster(
    first(replicas, survives=-1), second(), healthy=False, available=False,
    unserved=list(range(32)), summary=[
      "The controllers survive 1 failure.",
      "Group 1 has lost its majority (10.0.1.1:7101, 10.0.1.2:7101 do not answer): shards 0-31 "
      "are unavailable. Start its nodes again.", "Group 2 survives 1 failure."])


def moving() -> Document:
  """Some are copied, one waits, and one has changed hands and is being fetched."""
  third = group(3, trio(3), [
    *[shard(each, "Pulling", owned=False) for each in (3, 4)], shard(31, "Pulling")])
  copy = {"from": 1, "to": 3, "status": "Copying", "total": 64 << 20, "rate": 5 << 20,
          "obstacle": None}
  none = {"copied": None, "total": None, "rate": None, "secondsLeft": None}
  source = first()
  source["shards"][31] = shard(31, "BePulling", owned=False)
  return cluster(
    source, second(), third, available=False, healthy=False, unserved=[31], moves=[
      {**copy, "shard": 3, "copied": 40 << 20, "secondsLeft": 5},
      {**copy, "shard": 4, "copied": 9 << 20, "secondsLeft": 11},
      {**copy, **none, "shard": 5, "status": "Waiting",
       "obstacle": "other shards are copied first"},
      {**copy, **none, "shard": 31, "status": "Pulling"}],
    summary=[
      "Shard 31 is unavailable until group 3 has fetched it.",
      "The controllers survive 1 failure.", "Group 1 survives 1 failure.",
      "Group 2 survives 1 failure.", "Group 3 survives 1 failure.",
      "Shards 3-5 are moving; their present groups serve them until the copies are complete: "
      "79.2 MiB to go, about 15 s."])


def disk_nearly_full() -> Document:
  full = trio(1)
  full[0] |= {"diskFree": 190 << 20, "diskRoom": "low"}
  return cluster(first(full), second(), summary=[
    "Every group survives 1 failure.",
    "The disk of 10.0.1.1:7101 (group 1) is nearly full (190.0 MiB free). While this replica "
    "leads, its group serves only reads and deletes. Free disk space."])


def full() -> Document:
  full = trio(1, diskFree=190 << 20, diskRoom="low")
  group = first(full)
  group["room"] = "low"
  return cluster(group, second(), healthy=False, available=False, summary=[
    "Group 1 refuses writes that make the data grow: the disks or the memory of too many replicas "
    "are full.",
    "The controllers survive 1 failure.", "Group 1 survives 1 failure.",
    "Group 2 survives 1 failure."])


def controllers_lost() -> Document:
  document = cluster(
    first(), second(), healthy=False, available=False, configurationIsCurrent=False, summary=[
      "The controllers do not answer. Configuration 4 is the last one known to other nodes; it "
      "was the newest 42.0 s ago.",
      "The controllers have lost their majority (10.0.0.1:7101, 10.0.0.2:7101 do not answer): data "
      "is served, but no group can join or leave, and no shard can move. Start them again.",
      "Group 1 survives 1 failure.", "Group 2 survives 1 failure."])
  replicas = [replica(0, 1, None), replica(0, 2, None), replica(0, 3, "preCandidate")]
  document["groups"][0] = group(0, replicas, [], survives=-1)
  return document


def empty() -> Document:
  return cluster(
    configuration=0, healthy=False, available=False, unserved=list(range(SHARDS)),
    summary=["Every group survives 1 failure.",
             "No group has joined yet: 'shardkv-cli join GID=HOST:PORT,…' adds one."])


# Each with words that its banner must have.
STATES: dashboard.States = {
  "healthy": (cluster(first(), second()), "Healthy."),
  "one-down": (one_down(), "Everything is available, but 1 replica does not answer."),
  "majority-lost": (majority_lost(), "32 of 64 shards are unavailable."),
  "moving": (moving(), "1 of 64 shards is unavailable."),
  "disk-nearly-full": (disk_nearly_full(), "Healthy, with a warning."),
  "full": (full(), "Writes are refused, disk or memory is full: Group 1."),
  "controllers-lost": (controllers_lost(), "The controllers are unavailable."),
  "empty": (empty(), "No group has joined yet"),
}


class Node(dashboard.Site):
  def post(self, state, path, token):
    """The keys of locks, in the order of their leases."""
    assert path == "v3/shardkv/locks"
    keys = [("nightly/1", 12, "second"), ("nightly/2", 9, MARKUP), ("nightly/3", 100, ""),
            ("größe/a/4", 7, "x" * 200), ("größe/5", 8, "outer")]
    return 200, {"kvs": [
      {"key": base64.b64encode(key.encode()).decode(), "create_revision": str(created),
       "value": base64.b64encode(value.encode()).decode()} for key, created, value in keys]}


@pytest.fixture
def page():
  site = Node("Node/KVHTTPAPI", "cluster", STATES)
  with dashboard.Dashboard(site, ready="document.querySelector('#groups .group')") as opened:
    yield opened


# It measures the time to the first paint.
@pytest.mark.alone
def test_each_state_is_readable(page, size):
  for state, (_, banner) in STATES.items():
    page.look(state, banner, all_ways=size(state == "moving", True))


def test_the_keyboard_leads_to_a_shard(page):
  page.show("moving")
  page.run("document.querySelector('#measure').focus()")
  page.press("Tab", 9)
  for _ in range(3):
    page.press("ArrowRight", 39)
  page.press("Enter", 13, "\r")
  assert "Shard 3" in page.text("#shard") and "62 % copied" in page.text("#shard")
  page.press("Escape", 27)
  assert not page.text("#shard")


def test_the_slot_of_a_key_is_found(page):
  """The first three slots are from Redis Cluster's specification and redis-server."""
  page.show("healthy")
  for typed, expected in (
    ("123456789", "Slot\n12739"), ("{user1000}.following", "Slot\n3443"), ("foo", "Slot\n12182"),
    ("\\x66oo", "Slot\n12182"), ("a\\b", "is not an escape"), ("{}", "Slot\n15257"),
  ):
    page.run("document.querySelector('#key').select()")
    page.type(typed)
    assert expected in page.text("#place")
  page.run("document.querySelector('[data-key]').click()")
  assert page.run("document.querySelector('#key').value") == MARKUP
  assert page.run("document.images.length") == 0, "a key is taken for markup"


def test_locks_have_a_holder_and_a_queue(page):
  page.show("healthy")
  assert page.wait("document.querySelector('#locks td')")
  cells = page.run("[...document.querySelectorAll('#locks td')].map(cell => cell.innerText)")
  assert cells == ["größe", "the lock größe/a", "outer", "größe/a", "x" * 80 + "…", "",
                   "nightly", MARKUP, "second\nlease 3"]


def test_the_address_may_have_a_password(page):
  page.open(page.site.url("healthy").replace("//", "//ada:secret@"))
  assert page.wait(page.ready)


def test_what_happened_before_the_page_was_opened(page):
  page.show("one-down")
  for words in (
    "Group 1: 10.0.1.2:7101 leads in term 8; 10.0.1.1:7101 led before.",
    "10.0.1.2:7101, 10.0.1.3:7101: lost the connection to 10.0.1.1:7101: connection reset.",
    "Controllers: configuration 4: join of group 2, asked by user 'ada' at 10.0.9.9:40112.",
  ):
    assert page.text("#events").count(words) == 1
  assert page.run("document.querySelectorAll('#charts .mark').length") == 1
  assert "Failed requests" in page.text("#charts")
  assert "no answer since " in page.text("#groups") and "0.2.0 (b348f7b)" in page.text("#groups")


def test_what_happens_while_the_page_is_open(page):
  page.site.documents["story"] = STATES["healthy"][0]
  page.show("story")
  page.site.documents["story"] = STATES["one-down"][0]
  assert page.wait("document.title.includes('answer')")
  assert "Group 1: 10.0.1.2:7101 leads in term 8; 10.0.1.1:7101 led before." in page.text("#events")
  page.silence(
    STATES["healthy"][0], "10.0.1.1:7101 (group 1) does not answer.",
    "10.0.1.1:7101 (group 1) answers again.", "This node answers again.")
