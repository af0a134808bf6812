"""The services Lock and Election."""

import collections
import json
import os
import pathlib
import re
import shutil
import signal
import sys

import pytest

from gateway import Gateway, Namespace, recipes, span, start_etcd, text, unpack_from_debian
from load import Load
from processes import PATIENCE, ROOT, Command, wait_for

HERE, JOB = pathlib.Path(__file__).parent, text("job")


@pytest.fixture
def client(start_store):
  return Gateway(start_store(groups=1, controllers=1, replicas=1).http_address("g1n1"))


def keys(client):
  return client("kv/range", **span("job/")).get("kvs", [])


def begin(client, path, **body):
  """The connection of a call that waits."""
  before, link = keys(client), Gateway(client.address).link
  link.request("POST", f"/v3/{path}", json.dumps({"name": JOB, **body}))
  wait_for(lambda: "lease" not in body or keys(client) != before, PATIENCE, "it does not wait")
  return link


def rust_candidate():
  """The program in the folder `candidate`, built with Debian's crates."""
  if not shutil.which("cargo"):
    pytest.skip("needs cargo")
  folder = pathlib.Path(ROOT, ".build/candidate")
  crates = folder / "unpacked/usr/share/cargo/registry"
  if not crates.exists():
    unpack_from_debian(folder, lambda apt: re.findall(r"Inst (librust\S+)", apt(
      "install", "--simulate", "--no-install-recommends", "librust-tonic-dev")))
  shutil.copytree(HERE / "candidate", folder, dirs_exist_ok=True)
  build = Command(
    "env", "-C", folder, "cargo", "build", "--offline",
    '--config=source.crates-io.replace-with="debian"',
    f'--config=source.debian.directory="{crates}"').start(log="cargo.log")
  assert build.wait() == 0, pathlib.Path("cargo.log").read_text()
  return Command(folder / "target/debug/candidate")


def test_rust_go_and_swift_never_hold_together_while_leaders_die(start_store, size):
  """The long form also builds a candidate in Rust."""
  store, notes = start_store(controllers=1), pathlib.Path("notes")
  address, namespace = store.http_address("c1"), Namespace(store)
  url, kinds = "http://{}:{}".format(*address), {"go-lock", "go-election", "rust-lock", "swift"}
  programs = [recipes(address).plus("services")] * 2
  programs.append(Command(sys.executable, HERE / "rust_locker.py", url))
  if size(False, True):
    programs.append(rust_candidate().plus(url, Gateway(address).grant(600)))
    kinds.add("rust-election")
  notes.touch()
  running = [one.start(notes, log=f"client{number}.log") for number, one in enumerate(programs)]
  swift = store.patient.plus("lock", "job", "--ttl=10m", "--", "sh", "-c",
                             "echo swift >> notes; sleep 0.01; echo swift >> notes")

  def all_take_turns():
    start = len(notes.read_text())
    wait_for(lambda: kinds <= set(notes.read_text()[start:].split()), PATIENCE, "one gets no turn")

  with Load(swift):
    for _ in range(size(1, 20)):
      all_take_turns()
      store.bounce(store.wait_fresh_leader(namespace.owner()), seconds=0)
      namespace.move()
    all_take_turns()
  pathlib.Path("notes.end").touch()
  assert not any(one.wait(PATIENCE) for one in running)
  lines = notes.read_text().splitlines()
  print(collections.Counter(line.split()[0] for line in lines[::2]))
  assert lines[::2] == lines[1::2]


@pytest.mark.any_setup
def test_waiters_and_observers_are_served_as_in_etcd(client, ports):
  def story(one):
    for lease in range(1, 5):
      one("lease/grant", ID=lease, TTL=600)
    observer = begin(one, "election/observe")
    first = one("election/campaign", name=JOB, lease=1, value=text("a"))["leader"]
    lines = observer.getresponse()
    yield json.loads(lines.readline())["result"]["kv"]
    leaving, expiring = (begin(one, "lock/lock", lease=lease) for lease in (2, 3))
    second = begin(one, "election/campaign", lease=4, value=text("b"))
    leaving.close()
    wait_for(lambda: len(keys(one)) == 3, PATIENCE, "the key of a client that has left stays")
    one("lease/revoke", ID=3)
    for path in ("election/proclaim", "election/resign"):
      one(path, leader=first, value=text("c"))
      yield json.loads(lines.readline())["result"]["kv"]
    yield json.load(second.getresponse())["leader"], json.load(expiring.getresponse())["message"]
    one("lock/lock", name=text("unleased"))
    lease = one("kv/range", **span("unleased/"))["kvs"][0]["lease"]
    yield one("lease/timetolive", ID=lease)["grantedTTL"]

  assert list(story(client)) == list(story(start_etcd(ports)))


@pytest.mark.any_setup
def test_a_call_that_was_given_up_does_not_take_the_key_of_its_repetition(client):
  held, lease = client("lock/lock", name=JOB)["key"], client.grant(600)
  given_up, repeated = (begin(client, "lock/lock", lease=lease) for _ in range(2))
  last = begin(client, "lock/lock", lease=client.grant(600))
  given_up.close()
  last.close()
  wait_for(lambda: len(keys(client)) == 2, PATIENCE, "a key stays")
  client("lock/unlock", key=held)
  assert [json.load(repeated.getresponse())["key"]] == [key["key"] for key in keys(client)]


def test_a_call_does_not_lock_again_what_its_repetition_has_released(start_store):
  store = start_store(groups=1, controllers=1, replicas=1)
  client = Gateway(store.http_address("g1n1"))
  held, lease = client("lock/lock", name=JOB)["key"], client.grant(600)
  earlier = begin(Gateway(store.http_address("c1")), "lock/lock", lease=lease)
  os.kill(store.process("c1"), signal.SIGSTOP)
  client("lock/unlock", key=held)
  client("lock/unlock", key=client("lock/lock", name=JOB, lease=lease)["key"])
  os.kill(store.process("c1"), signal.SIGCONT)
  assert "session is expired" in json.load(earlier.getresponse())["message"] and not keys(client)


@pytest.mark.any_setup
def test_a_candidate_whose_lease_has_ended_is_not_elected(client):
  first, lease = client("election/campaign", name=JOB)["leader"], client.grant(600)
  second = begin(client, "election/campaign", lease=lease)
  client("lease/revoke", ID=lease)
  client("election/resign", leader=first)
  assert "session is expired" in json.load(second.getresponse())["message"]
