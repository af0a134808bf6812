"""Runs a proxy with TLS on both sides, with curl and openssl as its judges: who is let in, who is
refused and with which line in the log, and that certificates are replaced without a restart.

`tls-test.py [PORT]` uses ports from PORT on (22700) of this machine, and the program in SHARDKV_BIN
(.build/release)."""

import contextlib
import http.server
import os
import shutil
import socket
import socketserver
import ssl
import struct
import subprocess
import sys
import threading

import tls
from backend import Backend
from processes import PATIENCE, Program, Wrong, wait_for
from resp import Connection
from trial import read_port

PROGRAM = os.path.abspath(f"{os.environ.get('SHARDKV_BIN', '.build/release')}/shardkv-proxy")
# Its settings for a certificate.
SERVER = 'cert = "server.pem"\nkey = "server.key"'


def answer(request: http.server.BaseHTTPRequestHandler) -> bytes:
  """The X-Forwarded-Proto that a backend gets; again and again as a large answer."""
  proto = request.headers.get("X-Forwarded-Proto", "none").encode()
  return proto * (1 << 20) if request.path == "/large" else proto


class Proxy(Program):
  """A process of the proxy, with its settings in a file."""

  HTTP = 'backends = ["{}"]\n[health]\ninterval = "300ms"\ntimeout = "250ms"\n'
  REDIS = '[proxy]\nmode = "redis"\ncluster-nodes = ["{}"]\n'

  def __init__(self, port: int, backend: str, more: str = "", mode: str = HTTP) -> None:
    self.port = port
    file = f"proxy-{port}.toml"
    with open(file, "w", encoding="utf-8") as settings:
      settings.write(mode.format(backend) + f'[server]\nworker-threads = 2\n'
                     f'listen = "127.0.0.1:{port}"\n[admin]\nlisten = "off"\n[tls]\n{more}\n')
    super().__init__(f"proxy-{port}.log", PROGRAM, "run", "-c", file)

  def curl(self, *arguments: str, path: str = "/") -> tuple[int, str]:
    """curl's exit code, and what it got."""
    done = subprocess.run(
      ["curl", "--silent", "--show-error", "--max-time", "60", "--cacert", "authority.pem",
       *arguments, f"https://127.0.0.1:{self.port}{path}"],
      capture_output=True, text=True, check=False)
    return done.returncode, done.stdout

  def expect(self, wanted: str, *arguments: str) -> None:
    # On a busy machine a backend may miss a check, and be well again a moment later.
    wait_for(
      lambda: self.curl(*arguments) == (0, wanted), PATIENCE, lambda: (
        f"curl {' '.join(arguments)} gets {self.curl(*arguments)}, not '{wanted}':\n{self.said()}"))


def clients(port: int) -> None:
  """Versions, and what is no TLS."""
  with Proxy(port, f"127.0.0.1:{port + 1}", SERVER) as proxy:
    for version in ("1.2", "1.3"):
      proxy.expect("https", f"--tlsv{version}", "--tls-max", version)
    code, body = proxy.curl(path="/large")
    if code != 0 or len(body) != 5 << 20:
      raise Wrong(f"a large answer came as {len(body)} bytes, curl: {code}")
    if tls.come_with_old_version(port) == 0:
      raise Wrong("TLS 1.1 is accepted")
    proxy.wait_for("supports no TLS version from 1.2 on")
    proxy.wait_for("sent HTTP without TLS", cause=lambda: subprocess.run(
      ["curl", "--silent", f"http://127.0.0.1:{port}/"], check=False))


def certified_clients(port: int) -> None:
  """Clients that need a certificate."""
  more = f'{SERVER}\nclient-ca = "authority.pem"'
  with Proxy(port, f"127.0.0.1:{port + 1}", more) as proxy:
    proxy.expect("https", "--cert", "client.pem", "--key", "client.key")
    if proxy.curl()[0] == 0:
      raise Wrong("a client without a certificate is served")
    proxy.wait_for("sent no certificate")

    def come_with_another() -> None:
      if proxy.curl("--cert", "foreign.pem", "--key", "foreign.key")[0] == 0:
        raise Wrong("a client with a certificate of another authority is served")
    proxy.wait_for(tls.FAULTS["foreign"], cause=come_with_another)


def backends(port: int) -> None:
  """Backends by TLS, and those whose certificates are wrong."""
  more = f'{SERVER}\nbackend-ca = "authority.pem"'
  for number, (name, line) in enumerate({"server": "", **tls.FAULTS}.items(), 2):
    Backend(port + number, answer, name)
    with Proxy(port, f"https://127.0.0.1:{port + number}", more) as proxy:
      if not line:
        proxy.expect("https")
        continue
      proxy.wait_for(f"the certificate of 127.0.0.1:{port + number} {line}")
      status = proxy.curl("--output", "/dev/null", "--write-out", "%{http_code}")
      if status != (0, "503"):
        raise Wrong(f"{name}: the client gets {status}")


def redis_clients(port: int) -> None:
  """Redis' clients, whose nodes need know nothing of TLS."""
  if not shutil.which("redis-server"):
    print("redis_clients: skipped, it needs redis-server")
    return
  server = subprocess.Popen(
    ["redis-server", "--port", str(port + 8), "--save", ""], stdout=subprocess.DEVNULL)

  def ask(*arguments: str) -> str:
    return subprocess.run(
      ["redis-cli", "-p", str(port), *arguments], capture_output=True, text=True, timeout=PATIENCE,
      check=False).stdout.strip()

  try:
    with Proxy(port, f"127.0.0.1:{port + 8}", SERVER, Proxy.REDIS) as proxy:
      trusting = ("--tls", "--cacert", "authority.pem")
      if ask(*trusting, "set", "key", "value") != "OK" or ask(*trusting, "get", "key") != "value":
        raise Wrong(f"no key by redis-cli --tls:\n{proxy.said()}")
      if ask("--tls", "--cacert", "stranger.pem", "get", "key"):
        raise Wrong("redis-cli believes a certificate of an authority that it does not know")
      if ask("get", "key") == "value":
        raise Wrong("a client without TLS is served")
  finally:
    server.terminate()
    server.wait(PATIENCE)


def redis_nodes(port: int) -> None:
  """A real Redis that accepts only TLS, and only clients with a certificate."""
  if not shutil.which("redis-server"):
    print("redis_nodes: skipped, it needs redis-server")
    return
  trusting = 'backend-ca = "authority.pem"'
  certified = f'{trusting}\nbackend-cert = "client.pem"\nbackend-key = "client.key"'
  server = subprocess.Popen(
    ["redis-server", "--port", "0", "--bind", "127.0.0.1", "--tls-port", str(port + 9), "--save",
     "", "--tls-cert-file", "other.pem", "--tls-key-file", "other.key", "--tls-ca-cert-file",
     "authority.pem"], stdout=subprocess.DEVNULL)
  node, named = f"rediss://127.0.0.1:{port + 9}", '\nbackend-name = "db2"'
  try:
    with Proxy(port, node, certified + named, Proxy.REDIS) as proxy:
      client, value = Connection(("127.0.0.1", port), PATIENCE), b"v" * (5 << 20)
      client.ask("RPUSH", "list", value)
      if client.ask("BLPOP", "list", 1).content[1].content != value:
        raise Wrong(f"a value does not come back:\n{proxy.said()}")
      client.close()
    with Proxy(port, node, certified, Proxy.REDIS) as proxy:
      proxy.wait_for(tls.FAULTS["other"])
    with Proxy(port, node, trusting + named, Proxy.REDIS) as proxy:
      proxy.wait_for("requires a client certificate")
  finally:
    server.terminate()
    server.wait(PATIENCE)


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


def mongos(port: int) -> None:
  """Clients and health checks reach a mongos by TLS, if its certificate is trusted."""

  def ask() -> bytes:
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as client:
      client.sendall(Mongos.ANSWER)
      return client.recv(1 << 16)

  with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Mongos) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address = f"127.0.0.1:{server.server_address[1]}"
    mode = Proxy.HTTP + '[proxy]\nmode = "mongodb"\n'
    with Proxy(port, address, 'to-backends = true\nbackend-ca = "authority.pem"', mode) as proxy:
      wait_for(lambda: ask() == Mongos.ANSWER, PATIENCE, lambda: f"no answer:\n{proxy.said()}")
    with Proxy(port, address, 'to-backends = true\nbackend-ca = "stranger.pem"', mode) as proxy:
      if ask():
        raise Wrong("a mongos with a certificate of another authority gets clients")
      proxy.wait_for("which is not a trusted authority here (hello)")
    server.shutdown()


def replacement(port: int) -> None:
  """Another certificate while it runs."""
  tls.use_certificate("server")
  with Proxy(port, f"127.0.0.1:{port + 1}", SERVER.replace("server", "used")) as proxy:
    tls.replace_certificate(proxy, port, "but nothing was changed")
    proxy.expect("https")


def missing_library(port: int) -> None:
  """Without OpenSSL only what needs it fails."""
  backend = f"127.0.0.1:{port + 1}"
  tls.run_without_library(
    78, PROGRAM, "http", "-t", "--tls-cert", "server.pem", "--tls-key", "server.key", backend)
  tls.run_without_library(0, PROGRAM, "http", "-t", backend)


if __name__ == "__main__":
  port = read_port(__doc__, 22700)
  Backend(port + 1, answer)
  sys.exit(tls.run_stories(
    port, clients, certified_clients, backends, redis_clients, redis_nodes, mongos, replacement,
    missing_library))
