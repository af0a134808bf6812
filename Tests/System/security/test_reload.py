"""Reloads at a node and a proxy: half-written files open nothing, and clients that a restart would
not let in again lose their connections."""

import pathlib
import signal
import socket
import ssl

import pytest

from by_hand import Cluster
from processes import PATIENCE, PROXY, SERVER, Program, wait_for

pytestmark = [pytest.mark.needs("openssl"), pytest.mark.usefixtures("certificates")]

USER = '[[users]]\nname = "ada"\npassword-file = "secret"\n'
TLS = '[tls]\ncert = "server.pem"\nkey = "server.key"\n'


class Target:
  """A program with a port for Redis clients, and the settings that it has started with."""

  def __init__(self, program, file, port):
    self.program, self.file, self.port = program, pathlib.Path(file), port
    self.base = self.file.read_text()

  def reload(self, more, line=None):
    """Saves the settings in place, sends SIGHUP, and waits for this text in the log."""
    start = len(self.program.said())
    self.file.write_text("" if more is None else self.base + more)
    self.program.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "SIGHUP" in self.program.said()[start:], PATIENCE, "SIGHUP is not logged")
    assert not line or line in self.program.said()[start:]

  def connect(self, certificate=None, is_secure=False):
    """A connection on which the program answers. A proxy's workers reload a moment after it."""
    context = ssl.create_default_context(cafile="authority.pem")
    if certificate:
      context.load_cert_chain(f"{certificate}.pem", f"{certificate}.key")

    def attempt():
      client = socket.create_connection(("127.0.0.1", self.port), PATIENCE)
      if certificate or is_secure:
        client = context.wrap_socket(client, server_hostname="127.0.0.1")
      return ask(client, "PING") and client

    return wait_for(attempt, PATIENCE, "no client is served")


def ask(client, command):
  """The reply; empty if the connection is closed."""
  try:
    client.sendall(f"{command}\r\n".encode())
    return client.recv(1000).decode()
  except (ConnectionError, ssl.SSLError):
    return ""


def wait_closed(client):
  with client:
    wait_for(lambda: not ask(client, "PING"), PATIENCE, "the connection stays open")


@pytest.fixture(params=["node", "proxy"])
def target(request, ports):
  pathlib.Path("secret").touch(0o600)
  pathlib.Path("secret").write_text("sesame\n")
  with Cluster(ports) as cluster:
    node = cluster.nodes[1]
    if request.param == "node":
      yield Target(node.program, f"{node.name}.toml", node.redis)
      return
    port = next(ports)
    pathlib.Path("proxy.toml").write_text(
      f'proxy.cluster-nodes = ["127.0.0.1:{node.redis}"]\nserver.listen = "127.0.0.1:{port}"\n'
      'server.worker-threads = 1\nadmin.listen = "off"\nproxy.mode = "redis"\n')
    with Program("proxy.log", *PROXY.words, "run", "-c", "proxy.toml") as proxy:
      yield Target(proxy, "proxy.toml", port)


def test_half_written_files_open_nothing(target):
  target.reload(USER)
  target.reload("", "no longer has users")
  if target.file.name == "proxy.toml":
    target.program.process.send_signal(signal.SIGUSR2)
    target.program.wait_for("SIGUSR2 failed")
  target.reload(None, "is empty")
  SERVER.expect(78, "is empty", "run", "--test", "-c", target.file)
  pathlib.Path("secret").write_text("s")
  target.reload(USER, "may be incomplete")
  pathlib.Path("secret").write_text("")
  target.reload(USER, "must have 1 to")
  whole = pathlib.Path("authority.pem").read_text()
  for part in ("", whole[:len(whole) // 2], whole + whole[:12]):
    pathlib.Path("ca.pem").write_text(part)
    target.reload(TLS + 'client-ca = "ca.pem"\n# end of settings\n', "cannot be used")
  client = target.connect()
  assert ask(client, "GET a").startswith("-NOAUTH")
  assert ask(client, "AUTH ada s").startswith("-WRONGPASS")
  assert ask(client, "AUTH ada sesame").startswith("+OK")
  # The file that was missing is noticed without a signal.
  pathlib.Path("ca.pem").write_text(whole)
  wait_closed(client)
  with target.connect("client") as client:
    assert ask(client, "PING").startswith("+PONG")


def test_open_connections_follow_a_reload(target):
  client = target.connect()
  target.reload('access.allow = "10.0.0.0/8"\n')
  wait_closed(client)
  settings = 'access.allow = "127.0.0.1"\n'
  target.reload(settings)
  authority = pathlib.Path("authority.pem").read_text()
  pathlib.Path("ca.pem").write_text(authority + pathlib.Path("stranger.pem").read_text())
  section = "access" if target.file.name == "proxy.toml" else "redis"
  mutual = 'client-ca = "ca.pem"\n' + ('redis = "mutual"\n' if section == "redis" else "")
  for more in (f'{section}.password-file = "secret"\n', TLS, mutual):
    client = target.connect(is_secure=more == mutual)
    settings += more
    target.reload(settings)
    wait_closed(client)
  with target.connect("client") as kept:
    foreign = target.connect("foreign")
    pathlib.Path("ca.pem").write_text(authority)
    target.reload(settings)
    wait_closed(foreign)
    assert ask(kept, "AUTH sesame").startswith("+OK")
