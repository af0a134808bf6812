"""etcd's API by gRPC: TLS, logins, streams, and clients that misbehave."""

import asyncio
import contextlib
import itertools
import os
import pathlib
import re
import signal
import struct

import aetcd
import grpc
import hpack
import pytest

import frames
import rpc
import tls
from by_hand import Cluster
from frames import frame
from gateway import Gateway, Refused, etcdctl, span, text
from load import Load
from processes import PATIENCE, SERVER, Command, wait_for


@pytest.fixture
def single(start_store):
  return start_store(groups=1, controllers=1, replicas=1, memory_max="600MiB")


def peak_mebibytes(store):
  status = pathlib.Path(f"/proc/{store.process('g1n1')}/status").read_text(encoding="utf-8")
  return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) >> 10


@pytest.mark.any_setup
def test_the_library_aetcd_locks_and_watches(single):
  async def use():
    async with aetcd.Client(*single.http_address("g1n1")) as client:
      watch = await client.watch_prefix(b"/config/")
      await client.put(b"/config/a", b"1")
      assert await client.replace(b"/config/a", b"1", b"2")
      events = aiter(watch)
      assert [(await anext(events)).kv.value for _ in range(2)] == [b"1", b"2"]
      await watch.cancel()
      async with client.lock(b"job", ttl=600) as lock:
        assert await lock.is_acquired() and not await client.lock(b"job").acquire(0)

  asyncio.run(use())


@pytest.mark.any_setup
def test_large_requests_and_answers_and_their_limits(single):
  client = rpc.Client(single.http_address("g1n1"))
  for number in range(30):
    client.put(f"k/{number:02}", "x" * 1_500_000)
  assert len(client("kv/range", **span("k/"))["kvs"]) == 30
  for size, reason in ((1_600_000, "request is too large"), (2_100_000, "larger than max")):
    with pytest.raises(Refused, match=reason):
      client.put("large", "x" * size)


# An upload waits for memory only for a limited time, and then gets status 503.
@pytest.mark.alone
@pytest.mark.any_setup
def test_other_requests_by_http2_are_served_like_those_by_http1(single):
  url = "http://{}:{}".format(*single.http_address("g1n1"))
  curl, value = tls.curl.plus("--http2-prior-knowledge"), os.urandom(9 << 20)
  pathlib.Path("value").write_bytes(value)
  # So many that some wait for memory.
  uploads = [curl.start("--fail", "--upload-file", "value", f"{url}/v1/kv/a") for _ in range(20)]
  assert {(one.communicate()[0], one.returncode) for one in uploads} == {("", 0)}
  curl("--output", "copy", f"{url}/v1/kv/a")
  is_same = pathlib.Path("copy").read_bytes() == value
  assert is_same and f"content-length: {len(value)}" in curl("--head", f"{url}/v1/kv/a")
  curl.expect(0, "", "--upload-file", "-", f"{url}/v1/kv/b", given="of unknown length")
  assert curl(f"{url}/v1/kv/b") == "of unknown length" and '"true"' in curl(f"{url}/health")
  assert "foreignHost" in curl("-HHost: other.example", f"{url}/status")
  assert "foreignOrigin" in curl("-HOrigin: http://other.example", "-d{}", f"{url}/v3/kv/put")
  creation = '{"create_request": {"key": "YQ==", "start_revision": 1}}'
  watch = curl.start("--no-buffer", "-d", creation, f"{url}/v3/watch")
  Gateway(single.http_address("g1n1")).put("a")
  assert "created" in watch.stdout.readline() and "events" in watch.stdout.readline()
  watch.kill()
  wait_for(lambda: single.metric("g1n1", "shardkv_etcd_watchers") == 0, PATIENCE, "it stays")


@pytest.mark.any_setup
def test_malformed_messages_get_a_reason(single):
  address = single.http_address("g1n1")
  link = frames.Link(address)
  link.send(frames.call(1, frames.block("KV/Put"), b"\x0a\x05a"))
  assert "ends within a field" in dict(hpack.Decoder().decode(link.until(frames.HEADERS)))[
    "grpc-message"]
  link.send(frame(frames.PING))
  assert b"has 0 bytes" in link.until(frames.GOAWAY)
  wait_for(lambda: "closed the gRPC client" in single.logs(), PATIENCE, "it is not logged")


@pytest.mark.any_setup
def test_a_slow_watcher_catches_up_and_holds_no_other_call_up(single):
  client = rpc.Client(single.http_address("g1n1"))
  slow = client.watch(key=text("a"))
  revisions = [client.put("a", "x" * 200_000) for _ in range(200)]
  assert [int(event["kv"]["mod_revision"]) for event in slow.events(revisions[-1])] == revisions
  slow.close()
  wait_for(lambda: single.metric("g1n1", "shardkv_etcd_watchers") == 0, PATIENCE, "it stays")


def test_a_node_that_stops_ends_its_streams(start_store):
  store = start_store(groups=1, controllers=1)
  client = rpc.Client(store.http_address("g1n1"))
  watch = client.watch(key=text("a"))
  link = frames.Link(store.http_address("g1n1"))
  link.until(frames.SETTINGS)
  health = client.channel.unary_stream("/grpc.health.v1.Health/Watch")(b"")
  assert next(health) == b"\x08\x01"
  os.kill(store.process("g1n1"), signal.SIGTERM)
  assert [int.from_bytes(link.until(frames.GOAWAY)[:4]) for _ in range(2)] == [2**31 - 1, 0]
  assert next(health) == b"\x08\x02"
  with pytest.raises(Refused, match="etcdserver: server stopped"):
    watch.next()


def test_without_a_leader_only_watches_that_ask_for_one_are_given_up(start_store):
  store = start_store(groups=1, controllers=1, replicas=1)
  address = store.http_address("c1")
  plain, asking = rpc.Client(address), rpc.Client(address)
  asking.metadata.append(("hasleader", "true"))
  watches = [client.watch(key=text("a")) for client in (plain, asking)]
  store.kill("g1n1")
  for watch, reason in zip(watches, ("watch again", "etcdserver: no leader"), strict=True):
    with pytest.raises(Refused, match=reason):
      watch.next()


@pytest.mark.any_setup
def test_watchers_of_prefixes_get_only_their_keys(single):
  client, keys = rpc.Client(single.http_address("g1n1")), ["a", "a/", "a/1", "a0", "ab/1", "b"]
  prefixes = ["a", "a/", "ab", "ab/1", "b"]
  watches = [client.watch(**span(prefix)) for prefix in prefixes]
  client("kv/txn", success=[{"request_put": {"key": text(key)}} for key in keys])
  for prefix, watch in zip(prefixes, watches, strict=True):
    assert [event["kv"]["key"] for event in watch.next()["events"]] == [
      text(key) for key in keys if key.startswith(prefix)]


def resets():
  head = frames.block("KV/Range")
  for stream in itertools.count(1, 2):
    yield frames.call(stream, head, b"\x0a\x01a") + frame(frames.RESET, 0, stream, bytes(4))


def continuations():
  yield frame(frames.HEADERS, 0, 1, frames.block("KV/Range"))
  yield from itertools.repeat(frame(frames.CONTINUATION, 0, 1))


def unfinished_requests():
  head, piece = frames.block("KV/Put"), bytes(16_000)
  for stream in itertools.count(1, 2):
    yield (frame(frames.HEADERS, frames.END_HEADERS, stream, head)
           + frame(frames.DATA, 0, stream, struct.pack(">BI", 0, 1 << 20))
           + frame(frames.DATA, 0, stream, piece))


FLOODS = {
  "resets": resets, "continuations": continuations, "unfinished": unfinished_requests,
  "pings": lambda: itertools.repeat(frame(frames.PING, payload=bytes(8))),
  "settings": lambda: itertools.repeat(frame(frames.SETTINGS)),
}


@pytest.mark.parametrize("flood", FLOODS)
@pytest.mark.any_setup
def test_a_flood_leaves_memory_bounded_and_others_served(single, flood, size):
  address = single.http_address("g1n1")

  def send():
    """Until the node closes the connection, or no longer reads it."""
    with contextlib.closing(frames.Link(address)) as link, contextlib.suppress(OSError):
      link.socket.settimeout(1)
      pieces = FLOODS[flood]()
      for _ in range(2_000 if flood != "unfinished" else 10):
        link.send(b"".join(itertools.islice(pieces, 1_000)))

  client = rpc.Client(address)
  with Load(*[send] * 4) as load:
    while load.count < size(4, 24) and not load.failures:
      assert client.put("a", load.count)
  print(flood, peak_mebibytes(single), "MiB")
  assert peak_mebibytes(single) < (400 if flood == "unfinished" else 200)


@pytest.mark.parametrize("window", [0, 1 << 30], ids=["no-window", "full-socket"])
@pytest.mark.any_setup
def test_watchers_that_do_not_read_cost_little_and_others_are_served(single, size, window):
  address, (count, each) = single.http_address("g1n1"), size((10, 100), (100, 100))
  head, request = frames.block("Watch/Watch"), frames.watch_request(b"a")
  stuck = [frames.Link(address, struct.pack(">HI", 4, window)) for _ in range(count)]
  for link in stuck:
    link.send(frame(frames.WINDOW, payload=(1 << 30).to_bytes(4)) + b"".join(
      frames.call(2 * number + 1, head, request, flags=0) for number in range(each)))
  wait_for(lambda: single.metric("g1n1", "shardkv_etcd_watchers") == count * each, PATIENCE,
           "not all of them watch")
  client = rpc.Client(address)
  reading = client.watch(key=text("a"))
  for _ in range(200):
    assert len(reading.events(client.put("a", "x" * 10_000))) == 1
  print(count * each, "watchers:", peak_mebibytes(single), "MiB")
  assert peak_mebibytes(single) < 400
  for link in stuck:
    link.close()
  wait_for(lambda: single.metric("g1n1", "shardkv_etcd_watchers") == 1, PATIENCE, "watchers stay")


USERS = """
[[users]]
name = "ada"
password-file = "secret"
[[users]]
name = "bob"
right = "write"
password-file = "secret"
"""
TLS = """
[tls]
cert = "server.pem"
key = "server.key"
ca = "authority.pem"
client-ca = "authority.pem"
http = "mutual"
[[users]]
name = "kubernetes"
right = "write"
certificate-name = "client"
namespace = "k8s"
"""


@pytest.fixture
def secret():
  pathlib.Path("secret").touch(0o600)
  pathlib.Path("secret").write_text("sesame\n")


def test_users_log_in_and_keep_the_watches_that_their_right_allows(ports, secret):
  with Cluster(ports, USERS) as cluster:
    cluster.join()
    address = ("127.0.0.1", cluster.nodes[1].http)
    nobody = rpc.Client(address)
    ada, bob = (
      rpc.Client(address, nobody("auth/authenticate", name=name, password="sesame")["token"])
      for name in ("ada", "bob"))
    check = nobody.channel.unary_unary("/grpc.health.v1.Health/Check")
    # No name, an empty one, and a field that a later version may have.
    for message in (b"", b"\x0a\x00", b"\x10\x01", b"\x0a\x00\x1a\x02ab"):
      assert check(message) == b"\x08\x01"
    with pytest.raises(Exception, match="INVALID_ARGUMENT"):
      check(b"\x0a\x04no")
    with pytest.raises(Exception, match="unknown service"):
      check(b"\x0a\x04nope")
    watch = nobody.channel.unary_stream("/grpc.health.v1.Health/Watch")
    assert next(watch(b"")) == next(watch(b"\x0a\x00\x10\x01")) == b"\x08\x01"
    assert "revision" not in Gateway(address)("cluster/member/list")["header"]
    control = etcdctl(address).plus("--user=ada:sesame")
    control.expect(0, "is healthy", "endpoint", "health", "--cluster")
    control.expect(0, "Status: true", "auth", "status")
    control.expect(0, "Finished defragmenting", "defrag")
    control.expect(5, "shardkv-cli backup", "snapshot", "save", "file")
    bob.put("a", "shared")
    assert ada.get("a") == "shared"
    for action, reason in [
      (lambda: ada.put("a"), "permission denied"), (lambda: nobody.get("a"), "user name is empty"),
      (lambda: nobody.watch(key=text("a")), "user name is empty"),
      (lambda: rpc.Client(address, "wrong").get("a"), "invalid auth token"),
      (lambda: nobody("auth/authenticate", name="ada", password="no"), "authentication failed"),
      (lambda: nobody("auth/authenticate", name="x" * 20_000), "larger than max"),
    ]:
      with pytest.raises(Refused, match=reason):
        action()
    watch = bob.watch(key=text("a"))
    cluster.nodes[1].write(USERS.replace('"write"', '"read"'))
    wait_for(lambda: "code" in bob.post("kv/put", {"key": text("b")}), PATIENCE, "bob still writes")
    written = rpc.Client(("127.0.0.1", cluster.nodes[0].http), bob.metadata[0][1]).put("a", "last")
    assert len(watch.events(written)) == 1
  assert "sent a wrong password" in cluster.nodes[1].program.said()


def test_tls_has_alpn_and_a_certificate_is_a_login(ports, certificates, secret):
  def client(name, token=None):
    files = ("authority.pem", f"{name}.key", f"{name}.pem")
    return rpc.Client(address, token, grpc.ssl_channel_credentials(
      *(pathlib.Path(file).read_bytes() for file in files)))

  own = (*tls.TRUST, "--cert", "client.pem", "--key", "client.key")
  with Cluster(ports, TLS + USERS) as cluster:
    cluster.join(*tls.TRUST, "--cert", "server.pem", "--key", "server.key")
    address = ("127.0.0.1", cluster.nodes[1].http)
    assert client("client").put("a", "mine") == 2
    # A token comes before the certificate, and a user's name is not that of a certificate.
    token = client("second")("auth/authenticate", name="bob", password="sesame")["token"]
    assert client("client", token).get("a") is None
    tls.make("bob", "DNS:none")
    with pytest.raises(Refused, match="certificate-name .*bob"):
      client("bob").get("a")
    assert client("foreign").post("kv/range", {"key": "YQ=="})["code"] == 14
    # curl offers both versions.
    said = tls.curl(*own, "--include", "-d{}", "https://{}:{}/v3/kv/range".format(*address))
    assert said.startswith("HTTP/2 400") and "user name is empty" in said
    withdrawn = client("client")
    watch = withdrawn.watch(key=text("a"))
    cluster.nodes[1].write(TLS.replace('name = "client"', 'name = "second"') + USERS)
    cluster.nodes[1].program.wait_for("has changed: users is")
    with pytest.raises(Refused, match="certificate-name .*client"):
      withdrawn.put("a")
    with pytest.raises(Refused, match="invalid auth token"):
      watch.next()
    assert client("second").get("a") == "mine"
  pathlib.Path("open.toml").write_text(TLS.replace('http = "mutual"', ""))
  Command(*SERVER.words).expect(64, "--tls-http mutual", "run", "-c", "open.toml", "--test")


@pytest.mark.needs("haproxy")
def test_haproxy_may_offer_both_versions_of_http(ports, certificates):
  with Cluster(ports, TLS.partition("client-ca")[0]) as cluster:
    cluster.join(*tls.TRUST, "--cert", "server.pem", "--key", "server.key")
    address = ("127.0.0.1", next(ports))
    pathlib.Path("haproxy.cfg").write_text(
      f"listen etcd\n mode http\n bind 127.0.0.1:{address[1]}\n server node "
      f"127.0.0.1:{cluster.nodes[1].http} ssl ca-file authority.pem alpn h2,http/1.1\n")
    Command("haproxy", "-f", "haproxy.cfg").start(log="haproxy.log")
    etcdctl(address)("put", "a", "1")
    for client in (Gateway(address), rpc.Client(address)):
      assert len(client.watch(key=text("a")).events(client.put("a", "2"))) == 1


@pytest.mark.any_setup
def test_haproxy_may_use_only_http2(single, ports):
  address = ("127.0.0.1", next(ports))
  pathlib.Path("haproxy.cfg").write_text(
    f"listen etcd\n mode http\n bind 127.0.0.1:{address[1]}\n server node "
    f"127.0.0.1:{single.http_address('g1n1')[1]} proto h2\n")
  Command("haproxy", "-f", "haproxy.cfg").start(log="haproxy.log")
  etcdctl(address)("put", "a", "1")
  for client in (Gateway(address), rpc.Client(address)):
    assert len(client.watch(key=text("a")).events(client.put("a", "2"))) == 1


@pytest.mark.any_setup
def test_both_protocols_share_watchers_and_keys(single):
  address = single.http_address("g1n1")
  both = Gateway(address), rpc.Client(address)
  watches = [one.watch(key=text("a")) for one in both]
  last = max(one.put("a", "x") for one in both)
  assert watches[0].events(last) == watches[1].events(last)
