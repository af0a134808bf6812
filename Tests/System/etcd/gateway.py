"""A client of etcd's JSON gateway, and a real etcd to compare with."""

import base64
import fcntl
import http.client
import json
import os
import pathlib
import shutil

import pytest

from processes import PATIENCE, ROOT, Command, wait_for
from servers import ETCD_CLIENT, built, lacks
from store import shard_of

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def text(data):
  return base64.b64encode(data if isinstance(data, bytes) else str(data).encode()).decode()


def span(prefix):
  """All keys that begin like this."""
  return {"key": text(prefix), "range_end": text(prefix[:-1] + chr(ord(prefix[-1]) + 1))}


def revision(answer):
  return int(answer["header"]["revision"])


class Refused(Exception):
  """Its arguments are the code of gRPC and the message."""


class Gateway:
  def __init__(self, address, token=None, seconds=PATIENCE):
    self.address, self.seconds = address, seconds
    self.fields = {"Authorization": token} if token else {}
    self.link = http.client.HTTPConnection(*address, timeout=seconds)

  def post(self, path, body):
    """The first document of the answer, which may be an error."""
    try:
      self.link.request("POST", f"/v3/{path}", json.dumps(body), self.fields)
      return json.loads(self.link.getresponse().read().splitlines()[0])
    except (OSError, http.client.HTTPException):
      self.link.close()
      raise

  def __call__(self, path, **body):
    answer = self.post(path, body)
    if "code" in answer:
      raise Refused(answer["code"], answer["message"])
    return answer.get("result", answer)

  def put(self, key, value="", **more):
    return revision(self("kv/put", key=text(key), value=text(value), **more))

  def get(self, key):
    """None if it does not exist."""
    found = self("kv/range", key=text(key)).get("kvs")
    return found and base64.b64decode(found[0].get("value", "")).decode()

  def grant(self, seconds):
    return self("lease/grant", TTL=seconds)["ID"]

  def watch(self, *more, **creation):
    return Watch(self, [{"create_request": creation}, *more])


class Watch:
  """A stream on a connection of its own, whose first watcher was created."""

  def __init__(self, gateway, requests):
    self.link = http.client.HTTPConnection(*gateway.address, timeout=gateway.seconds)
    self.link.request("POST", "/v3/watch", "".join(map(json.dumps, requests)), gateway.fields)
    self.response = self.link.getresponse()
    self.created = self.next()

  def next(self):
    line = self.response.readline()
    if not line:
      raise ConnectionError("the stream has ended")
    answer = json.loads(line)
    if "result" not in answer:
      error = answer if "code" in answer else answer["error"]
      raise Refused(error["code"], error["message"])
    return answer["result"]

  def events(self, last):
    """All up to the one with this revision."""
    found = []
    while not found or int(found[-1]["kv"]["mod_revision"]) < last:
      answer = self.next()
      assert not answer.get("canceled"), answer
      found += answer.get("events", [])
    return found

  def close(self):
    self.response.close()
    self.link.close()


class Namespace:
  """Where a namespace is in a cluster of two groups."""

  def __init__(self, store, name="default"):
    self.store = store
    self.shard = shard_of(f"\0db16\0etcd:{name}", len(store.owners()))

  def owner(self):
    return self.store.owner(self.shard)

  def elsewhere(self):
    """A node of the other group."""
    return f"g{3 - self.owner()}n1"

  def move(self):
    self.store.move(self.shard, 3 - self.owner(), PATIENCE)


def unpack_from_debian(folder, choose):
  """Unpacks packages of Debian 13 below `folder`. `choose` gets apt-get, and names them."""
  if not shutil.which("apt-get") or not os.path.exists(KEYRING):
    pytest.skip("needs Debian's apt-get, to download etcd")
  (folder / "lists/partial").mkdir(parents=True, exist_ok=True)
  (folder / "sources.list").write_text(
    f"deb [signed-by={KEYRING}] http://deb.debian.org/debian trixie main\n")
  apt = Command(
    "env", "-C", folder, "apt-get", f"-oDir::Etc::SourceList={folder}/sources.list",
    "-oDir::Etc::SourceParts=-", f"-oDir::State::Lists={folder}/lists", f"-oDir::Cache={folder}",
    "-oDir::State::status=/dev/null")
  apt("update")
  apt("download", *choose(apt))
  for package in folder.glob("*.deb"):
    Command("dpkg-deb", "--extract", package, folder / "unpacked")()


def etcd_programs():
  """The folder of etcd and etcdctl 3.5. Debian 12 has only 3.4, but runs those of Debian 13."""
  folder = pathlib.Path(ROOT, ".build/etcd")
  with open(f"{folder}.lock", "w", encoding="utf-8") as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    if not (folder / "programs").exists():
      unpack_from_debian(folder, lambda _: ["etcd-server", "etcd-client"])
      os.rename(folder / "unpacked/usr/bin", folder / "programs")
  return folder / "programs"


def etcdctl(address):
  return Command(etcd_programs() / "etcdctl", "--endpoints={}:{}".format(*address),
                 f"--command-timeout={PATIENCE}s", f"--dial-timeout={PATIENCE}s")


def recipes(address):
  """The program in the folder `recipes`."""
  if missing := lacks(("go", ETCD_CLIENT)):
    pytest.skip(missing)
  return Command(built("../Tests/System/etcd/recipes"), "{}:{}".format(*address))


def start_etcd(ports, *flags):
  port, peer = next(ports), f"http://127.0.0.1:{next(ports)}"
  own = f"http://127.0.0.1:{port}"
  Command(
    etcd_programs() / "etcd", "--data-dir=etcd", "--unsafe-no-fsync", f"--listen-client-urls={own}",
    f"--advertise-client-urls={own}", f"--listen-peer-urls={peer}",
    f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}", *flags,
  ).start(log="etcd.log")
  wait_for(lambda: "serving client traffic" in pathlib.Path("etcd.log").read_text(), PATIENCE,
           "etcd does not start")
  return Gateway(("127.0.0.1", port))
