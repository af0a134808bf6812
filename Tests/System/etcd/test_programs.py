"""Programs that were written for etcd, at a node of another group than their namespace, while its
leaders die, its shard moves, and a cache beside it is filled and flushed."""

import contextlib
import json
import pathlib
import time
import urllib.error

import pytest
import redis

from api_server import APIServer
from gateway import Gateway, Namespace, etcdctl, recipes, span, start_etcd, text
from load import Load
from processes import PATIENCE, wait_for


class Troubled:
  """A cluster of three groups. The namespace moves between the first two."""

  def __init__(self, start_store):
    self.store = start_store(groups=3, controllers=1, routing="proxy", memory_max="160MiB")
    self.store.cli("eviction", "allkeys-lru")
    self.namespace, self.address = Namespace(self.store), self.store.http_address("g3n1")
    self.store.move(self.namespace.shard, 1, PATIENCE)

  def disturb(self):
    store, owner = self.store, self.namespace.owner()
    store.bounce(store.wait_fresh_leader(owner), seconds=0)
    store.wait_fresh_leader(owner)
    cache, tag = redis.Redis(*store.redis_address("g3n2")), store.tag_of(owner)
    for number in range(300):
      with contextlib.suppress(redis.ResponseError):
        cache.set(f"{tag}{number}", "x" * 500_000)
    assert cache.dbsize() < 300
    cache.flushall()
    self.namespace.move()

  def repeat(self, rounds, *works):
    """Does each work again and again, for so many rounds of faults."""
    with contextlib.ExitStack() as stack:
      loads = [stack.enter_context(Load(work)) for work in works]
      for _ in range(rounds):
        self.disturb()
    assert all(load.count > 0 for load in loads)


@pytest.fixture
def troubled(start_store):
  return Troubled(start_store)


@pytest.mark.quiet
@pytest.mark.slow
def test_etcdctl_and_the_recipes_of_go(troubled, size):
  program = recipes(troubled.address).plus("all")
  control, written = etcdctl(troubled.address), []
  control.start("watch", "--prefix", "n/", "--rev=1", log="watch.txt")

  def use():
    written.append(number := str(len(written)))
    control("put", "n/a", number)
    swap = f'value("n/a") = "{number}"\n\nput b {number}\n\n\n'
    control.expect(0, "SUCCESS", "txn", given=swap)
    lease = control("lease", "grant", 60).split()[1]
    control("put", "c", number, "--lease", lease)
    assert control("get", "b", "d", "--print-value-only").split() == [number] * 2
    control("lease", "revoke", lease)
    assert control("lock", "job", "echo", number).strip() == number and not control("get", "c")

  troubled.repeat(size(2, 10), use, program)
  wait_for(lambda: pathlib.Path("watch.txt").read_text().split()[2::3] == written, PATIENCE,
           "the watch has other events")
  assert "is healthy" in control.expect(0, "", "endpoint", "health")
  assert control("endpoint", "status", "--cluster").count("3.5.13") == 3


@pytest.mark.any_setup
def test_make_mirror_copies_a_running_etcd(start_store, ports):
  """The steps of docs/guides/coming-from-etcd.md."""
  store, etcd = start_store(groups=1, controllers=1, replicas=1), start_etcd(ports)
  ours = Gateway(store.http_address("g1n1"))
  for number in range(300):
    etcd.put(f"k/{number:03}", number)
  etcd.put("k/leased", lease=etcd.grant(600))
  mirror = etcdctl(etcd.address).start("make-mirror", "{}:{}".format(*ours.address), log="m.log")
  wait_for(lambda: ours.get("k/299"), PATIENCE, "the keys are not copied")
  etcd("kv/deleterange", key=text("k/000"))
  etcd.put("k/last", "yes")
  wait_for(lambda: ours.get("k/last"), PATIENCE, "changes are not copied")
  theirs, copied = ({key["key"]: key.get("value") for key in one("kv/range", **span("k/"))["kvs"]}
                    for one in (etcd, ours))
  assert copied == theirs and "leases" not in ours("lease/leases")
  etcd("kv/deleterange", **span("k/"))
  assert mirror.wait(PATIENCE) and "too many operations" in pathlib.Path("m.log").read_text()


class Kubernetes(APIServer):
  """With controllers for deployments."""

  def __init__(self, address, port, has_cache):
    super().__init__("http://{}:{}".format(*address), port, f"--watch-cache={has_cache}".lower(),
                     "--etcd-compaction-interval=20s")
    self.start_controllers("deployment,replicaset,serviceaccount")

  def __call__(self, method, path, body=None):
    """Like Kubernetes' own clients, it repeats a request when it is told to."""
    while True:
      try:
        return json.load(self.open(method, path, body))
      except urllib.error.HTTPError as error:
        if "Retry-After" not in error.headers:
          raise
        time.sleep(0.2)


@pytest.mark.quiet
@pytest.mark.slow
@pytest.mark.parametrize("has_cache", [True, False], ids=["cache", "no-cache"])
def test_kubernetes(troubled, ports, size, has_cache):
  api, labels, values = Kubernetes(troubled.address, next(ports), has_cache), {"app": "web"}, []
  core, web = "/api/v1/namespaces/default", "/apis/apps/v1/namespaces/default/deployments"
  api("POST", web, {"metadata": {"name": "web"}, "spec": {
    "selector": {"matchLabels": labels}, "template": {
      "metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "a"}]}}}})
  first = api("POST", f"{core}/configmaps", {"metadata": {"name": "count"}})["metadata"]
  watch = api.open("GET", f"{core}/configmaps?watch=1&resourceVersion={first['resourceVersion']}")

  def use():
    values.append(str(len(values)))
    api("PATCH", f"{core}/configmaps/count", {"data": {"n": values[-1]}})
    assert api("GET", f"{core}/configmaps")["items"][0]["data"]["n"] == values[-1]
    assert json.loads(watch.readline())["object"]["data"]["n"] == values[-1]
    pods = 2 + len(values) % 4
    api("PATCH", f"{web}/web", {"spec": {"replicas": pods}})
    wait_for(lambda: len(api("GET", f"{core}/pods")["items"]) == pods, PATIENCE, "no pods", 0.1)

  use()
  troubled.repeat(size(1, 10), use)


@pytest.mark.slow
@pytest.mark.any_setup
def test_kubernetes_restarts_with_many_secrets(start_store, ports, size):
  """The long form has 1 GiB of them."""
  store, count = start_store(groups=1, controllers=1, replicas=1), size(10, 1_075)
  api = APIServer("http://{}:{}".format(*store.http_address("c1")), next(ports))
  path, data = "/api/v1/namespaces/kube-system/secrets", {"a": text("x" * 1_000_000)}
  for number in range(count):
    metadata = {"name": f"s{number}", "labels": {"rest": str(count - number)}}
    api.open("POST", path, {"metadata": metadata, "data": data}).read()
  api.process.kill()
  api.process.wait()
  began = time.monotonic()
  api.run()
  assert len(json.load(api.open("GET", f"{path}?labelSelector=rest=1"))["items"]) == 1
  status = pathlib.Path(f"/proc/{store.process('c1')}/status").read_text(encoding="utf-8")
  peak = int(status.split("VmHWM:")[1].split()[0]) >> 10
  print(f"ready after {time.monotonic() - began:.0f} s; the node that has served it: {peak} MiB")
  assert peak < 150
