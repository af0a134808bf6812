"""The proxy with TLS on both sides, judged by curl, openssl and redis-server: who is let in, who is
refused and with which line in the log, and that certificates are replaced without a restart."""

import contextlib
import pathlib
import socket
import socketserver
import ssl
import struct
import threading

import pytest

import tls
from backend import Backend
from processes import PATIENCE, PROXY, Command, Program, wait_for
from resp import Connection
from tls import TRUST

pytestmark = [pytest.mark.needs("openssl", "curl"), pytest.mark.usefixtures("certificates")]

CERTIFICATE = 'cert = "server.pem"\nkey = "server.key"'
HTTP = 'backends = ["{}"]\n[health]\ninterval = "300ms"\ntimeout = "250ms"\n'
REDIS = '[proxy]\nmode = "redis"\ncluster-nodes = ["{}"]\n'


def answer(request):
  """The X-Forwarded-Proto that a backend gets; again and again as a large answer."""
  proto = request.headers.get("X-Forwarded-Proto", "none").encode()
  return proto * (1 << 20) if request.path == "/large" else proto


@pytest.fixture
def backend(ports):
  with Backend(next(ports), answer) as server:
    yield f"127.0.0.1:{server.server_port}"


class Proxy(Program):
  """`more` are its settings for TLS."""

  def __init__(self, ports, backend, more, mode=HTTP):
    self.port = next(ports)
    pathlib.Path("proxy.toml").write_text(
      f'{mode.format(backend)}[server]\nworker-threads = 2\nlisten = "127.0.0.1:{self.port}"\n'
      f'[admin]\nlisten = "off"\n[tls]\n{more}\n')
    super().__init__("proxy.log", *PROXY.words, "run", "-c", "proxy.toml")
    self.url = f"https://127.0.0.1:{self.port}/"
    self.curl = tls.curl.plus(*TRUST, self.url)

  def serves(self, *options):
    # On a busy machine a backend may miss a check, and be well again a moment later.
    assert self.curl.wait_for("", "--fail", *options) == "https"


def test_versions_and_clients_without_tls(ports, backend):
  with Proxy(ports, backend, CERTIFICATE) as proxy:
    for version in ("1.2", "1.3"):
      proxy.serves(f"--tlsv{version}", "--tls-max", version)
    assert len(tls.curl("--fail", *TRUST, f"{proxy.url}large")) == 5 << 20
    assert tls.come_with_old_version(proxy.port) != 0
    proxy.wait_for("supports no TLS version from 1.2 on")
    proxy.wait_for("sent HTTP without TLS",
                   cause=lambda: tls.curl.attempt(f"127.0.0.1:{proxy.port}"))


def test_clients_need_a_certificate(ports, backend):
  with Proxy(ports, backend, f'{CERTIFICATE}\nclient-ca = "authority.pem"') as proxy:
    proxy.serves("--cert", "client.pem", "--key", "client.key")
    proxy.curl.wait_for("", succeeds=False)
    proxy.wait_for("sent no certificate")
    proxy.wait_for(tls.FAULTS["foreign"], cause=lambda: proxy.curl.wait_for(
      "", "--cert", "foreign.pem", "--key", "foreign.key", succeeds=False))


@pytest.mark.parametrize("name", ["server", *tls.FAULTS])
def test_backends_need_the_right_certificate(ports, name):
  port, more = next(ports), f'{CERTIFICATE}\nbackend-ca = "authority.pem"'
  address = f"127.0.0.1:{port}"
  with Backend(port, answer, name), Proxy(ports, f"https://{address}", more) as proxy:
    if name == "server":
      proxy.serves()
    else:
      proxy.wait_for(f"the certificate of {address} {tls.FAULTS[name]}")
      assert proxy.curl("--output", "body", "--write-out", "%{http_code}") == "503"


def test_redis_clients_use_tls_and_the_nodes_need_not(ports, start_redis):
  with Proxy(ports, start_redis().endpoint, CERTIFICATE, REDIS) as proxy:
    redis = Command("redis-cli", "-p", proxy.port)
    assert redis("--tls", *TRUST, "set", "key", "value") == "OK\n"
    assert redis("--tls", *TRUST, "get", "key") == "value\n"
    assert redis("--tls", "--cacert", "stranger.pem", "get", "key", check=False) == ""
    assert redis("get", "key", check=False) != "value\n"


def test_a_redis_that_accepts_only_clients_with_a_certificate(ports, start_redis, folder):
  start_redis("--tls-port", port := next(ports), "--tls-cert-file", folder / "other.pem",
              "--tls-key-file", folder / "other.key",
              "--tls-ca-cert-file", folder / "authority.pem")
  node, trusting = f"rediss://127.0.0.1:{port}", 'backend-ca = "authority.pem"\n'
  certified = 'backend-cert = "client.pem"\nbackend-key = "client.key"\n'
  named = 'backend-name = "db2"'
  with Proxy(ports, node, trusting + certified + named, REDIS) as proxy:
    client, value = Connection(("127.0.0.1", proxy.port), PATIENCE), b"v" * (5 << 20)
    client.ask("RPUSH", "list", value)
    assert client.ask("BLPOP", "list", 1).content[1].content == value
    client.close()
  with Proxy(ports, node, trusting + certified, REDIS) as proxy:
    proxy.wait_for(tls.FAULTS["other"])
  with Proxy(ports, node, trusting + named, REDIS) as proxy:
    proxy.wait_for("requires a client certificate")


class Mongos(socketserver.BaseRequestHandler):
  """A stand-in that accepts only TLS, and answers every message like `hello`."""

  DOCUMENT = b"\x10ok\0\1\0\0\0\x08isWritablePrimary\0\1\0"
  # An OP_MSG without flags, with one section.
  ANSWER = struct.pack("<5iBi", 25 + len(DOCUMENT), 1, 1, 2013, 0, 0, 4 + len(DOCUMENT)) + DOCUMENT

  def handle(self) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("server.pem", "server.key")
    with contextlib.suppress(OSError), context.wrap_socket(self.request, server_side=True) as wire:
      while wire.recv(1 << 16):
        wire.sendall(self.ANSWER)


def test_clients_and_health_checks_reach_only_a_trusted_mongos(ports):
  def ask(proxy):
    with socket.create_connection(("127.0.0.1", proxy.port), PATIENCE) as client:
      client.sendall(Mongos.ANSWER)
      return client.recv(1 << 16)

  with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Mongos) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address, mode = f"127.0.0.1:{server.server_address[1]}", HTTP + '[proxy]\nmode = "mongodb"\n'
    with Proxy(ports, address, 'to-backends = true\nbackend-ca = "authority.pem"', mode) as proxy:
      wait_for(lambda: ask(proxy) == Mongos.ANSWER, PATIENCE, "no answer")
    with Proxy(ports, address, 'to-backends = true\nbackend-ca = "stranger.pem"', mode) as proxy:
      assert not ask(proxy)
      proxy.wait_for("which is not a trusted authority here (hello)")
    server.shutdown()


def test_a_certificate_is_replaced_while_the_proxy_runs(ports, backend):
  tls.use_certificate("server")
  with Proxy(ports, backend, CERTIFICATE.replace("server", "used")) as proxy:
    tls.replace_certificate(proxy, proxy.port, "but nothing was changed")
    proxy.serves()


def test_without_openssl_only_what_needs_it_fails(backend):
  tls.run_without_library(
    78, PROXY, "http", "-t", "--tls-cert", "server.pem", "--tls-key", "server.key", backend)
  tls.run_without_library(0, PROXY, "http", "-t", backend)
