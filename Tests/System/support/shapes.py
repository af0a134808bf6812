"""The fixture `shape`: a test of behaviour runs with one and with two groups, with both routings,
and at each kind of node. Clusters made by hand and machines take turns."""

import contextlib
import itertools

import pytest

from ports import Ports
from processes import kill_all_in
from setups import STORES, setups

CHOICES = {
  "groups": (1, 2), "routing": ("redirect", "proxy"), "asked": ("leader", "follower", "other"),
  # Whether the node answers MOVED instead of serving the keys; it follows from the others.
  "redirects": (False, True),
}


class Shape:
  """An empty cluster, and the node to ask about keys that begin with `tag`. That node is the leader
  of their group, a follower, or a node of the other group."""

  def __init__(self, store, folder, groups, routing, setup, asked, redirects):
    self.store, self.folder = store, folder
    self.groups, self.routing, self.asked, self.redirects = groups, routing, asked, redirects
    # Any data replica of a machine may accept a connection to the port that they share.
    self.may_be_other = asked == "other" or (groups, routing, setup) == (2, "proxy", "start")
    self.tag = store.tag_of(1)
    self.leader = store.wait_leader(1)
    follower = next(node for node in store.nodes(1) if node != self.leader)
    self.node = {"leader": self.leader, "follower": follower, "other": "g2n1"}[asked]
    self.address = store.redis_address(self.node)
    self.addresses = [store.redis_address(node) for node in store.nodes(*range(1, groups + 1))]

  def connect(self):
    return self.store.connect(self.node)


class Shared:
  """The cluster that tests of one file share, one after the other."""

  def __init__(self, factory):
    self.factory, self.key, self.undo = factory, None, contextlib.ExitStack()

  def get(self, groups, routing, setup):
    if self.key != (groups, routing, setup):
      self.close()
      self.folder = self.factory.mktemp("shared")
      base = self.undo.enter_context(Ports()).block()
      self.undo.callback(kill_all_in, self.folder)
      with contextlib.chdir(self.folder):
        # A busy machine must not change the leaders.
        self.store = STORES[setup].at(self.folder / "cluster", base).start(
          groups, routing, controllers=1, election_timeout="2s")
      self.key = groups, routing, setup
    for group in range(1, groups + 1):
      leader = self.store.connect(self.store.wait_leader(group))
      assert leader.ask("FLUSHALL").content == b"OK"
      leader.close()
    return self.store, self.folder

  def close(self):
    self.key = None
    self.undo.close()


def pytest_generate_tests(metafunc):
  name, choices = metafunc.definition.name, dict(CHOICES)
  for marker in reversed(list(metafunc.definition.iter_markers("shapes"))):
    assert "shape" in metafunc.fixturenames, f"{name} has the marker shapes, but no fixture shape"
    assert not marker.args, f"{name}: shapes() takes only keywords: {CHOICES}"
    for word, wanted in marker.kwargs.items():
      choices[word] = wanted if isinstance(wanted, tuple | list) else [wanted]
      assert set(choices[word]) <= set(CHOICES.get(word, ())), f"{name}: shapes() takes {CHOICES}"
  if "shape" not in metafunc.fixturenames:
    return
  shapes = []
  for groups, routing, asked, redirects in itertools.product(*choices.values()):
    if (groups > 1 or asked != "other") and redirects == (routing != "proxy" and asked != "leader"):
      cluster = f"{metafunc.module.__name__}-{groups}{routing[0]}"
      shapes += [
        pytest.param((groups, routing, setup, asked, redirects),
                     id=f"{groups}g-{routing}-{asked}-{setup}",
                     marks=pytest.mark.xdist_group(f"{cluster}{setup[0]}"))
        for setup in setups(metafunc.config, cluster)]
  assert shapes, f"{name}: there is no shape with {choices}"
  metafunc.parametrize("shape", shapes, indirect=True)


def pytest_collection_modifyitems(items):
  """Within a file, tests with the same cluster follow each other."""
  files = {path: place for place, path in enumerate(dict.fromkeys(item.path for item in items))}
  items.sort(key=lambda item: (
    files[item.path], item.callspec.params["shape"][:3] if "shape" in item.fixturenames else ()))


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
  with contextlib.closing(Shared(tmp_path_factory)) as shared:
    yield shared


@pytest.fixture
def shape(request, shared_cluster):
  """A `Shape`. The test runs once for each of ten, or for those that the marker `shapes` names. It
  must leave the nodes running and their settings as they are."""
  failures = request.session.testsfailed
  yield (made := Shape(*shared_cluster.get(*request.param[:3]), *request.param))
  down = set(made.store.nodes(*range(1, made.groups + 1))) - set(made.store.processes())
  if down or request.session.testsfailed > failures:
    # Its logs end with the failure, and the next test gets a sound cluster.
    shared_cluster.close()
  assert not down, "nodes of the shared cluster have ended"
