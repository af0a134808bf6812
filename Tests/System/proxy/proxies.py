"""The proxies that are tried, each with the same settings as a configuration of its own."""

import collections.abc
import contextlib
import dataclasses
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

from processes import BIN, Wrong, is_listening, wait_for

START_SECONDS = 30.0
NGINX, HAPROXY, OURS = "nginx", "haproxy", "shardkv-proxy"
# More requests and seconds than any connection of a trial reaches.
ENDLESS = (1_000_000_000, 3600)


@dataclasses.dataclass(frozen=True)
class Settings:
  """What is set of a proxy. Times are in seconds; None leaves what the program does by itself."""

  head_timeout: float | None = None
  body_timeout: float | None = None
  connect_timeout: float | None = None
  first_byte_timeout: float | None = None
  answer_timeout: float | None = None
  keep_alive_timeout: float | None = None
  tunnel_timeout: float | None = None
  fail_timeout: float | None = None
  body_bytes_max: int | None = None
  # 127.0.0.1 is believed what it says of clients before it.
  trusts: bool = False
  # Backends are told their own name as Host.
  sends_backend_as_host: bool = False
  sends_via: bool = True
  # Statuses that count as failures of a backend.
  fails_on: tuple[int, ...] = ()
  # Seconds between two active checks of a backend; 0: there are none.
  check_interval: float = 0
  # Paths, and the number of the backend that has all below each; without any all share all.
  routes: tuple[tuple[str, int], ...] = ()
  # What backends send is passed on at once, be it little.
  streams: bool = True
  workers: int = 1
  # More backends, of ours alone.
  names: tuple[str, ...] = ()
  # Connections to backends that each worker keeps.
  kept: int = 64
  # The most requests at one backend, and how long others wait for it.
  backend_requests_max: int = 0
  queue_timeout: float | None = None
  # Statuses after which GET and HEAD go to another backend.
  retries_on: tuple[int, ...] = ()
  # The first-byte timeout and the body limit of requests below /own.
  own_route: tuple[float, int] | None = None
  # The most requests, and the greatest age, of connections to backends and of those of clients.
  backend_reuse: tuple[int, float] = ENDLESS
  client_reuse: tuple[int, float] = ENDLESS
  sticky_cookie: str | None = None
  # The argument of the query that is hashed.
  hashed_argument: str | None = None
  # Backends report their weights at each check: in X-Weight, or as HAProxy's agent at /agent.
  reports_weights: bool = False
  # The numbers of the backends with weight 0; not for nginx.
  weightless: tuple[int, ...] = ()


class Proxy:
  """A running proxy. What it writes is in a folder that goes with it."""

  def __init__(
    self, kind: str, settings: Settings, port: int, backends: list[int], program: str | None = None
  ) -> None:
    self.kind, self.port, self.program = kind, port, program
    # Who has taken its place; nobody's child.
    self.successor: int | None = None
    self.folder = tempfile.mkdtemp(prefix="shardkv-proxy-")
    # HAProxy's processes from before a reload.
    self.earlier: list[subprocess.Popen[bytes]] = []
    self.process = self._start(self._save(settings, backends))
    self._wait()

  def _save(self, settings: Settings, backends: list[int]) -> list[str]:
    """Writes the configuration; gives the command that uses it."""
    path = os.path.join(self.folder, "proxy.conf")
    text, *arguments = {NGINX: nginx, HAPROXY: haproxy, OURS: ours}[self.kind](
      settings, self.port, backends, self.folder)
    with open(f"{path}.new", "w", encoding="ascii") as file:
      file.write(text)
    os.replace(f"{path}.new", path)
    return [find(self.kind, self.program), *(path if one == "FILE" else one for one in arguments)]

  def _start(self, command: list[str]) -> subprocess.Popen[bytes]:
    with open(os.path.join(self.folder, "output"), "ab") as output:
      return subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=self.folder)

  def reload(self, settings: Settings, backends: list[int]) -> None:
    """Gives ours or HAProxy new settings, and waits until new clients get these."""
    sign = "Proxy clients stopped" if self.kind == HAPROXY else " is now "
    before, command = self.output().count(sign), self._save(settings, backends)
    if self.kind == HAPROXY:
      self.earlier.append(self.process)
      self.process = self._start([*command, "-sf", str(self.process.pid)])
    else:
      self.process.send_signal(signal.SIGHUP)
    wait_for(lambda: self.output().count(sign) > before, START_SECONDS,
             lambda: f"the new settings were not taken: {self.output()[-600:]}")

  def _wait(self) -> None:
    deadline = time.monotonic() + START_SECONDS
    while not self._is_ready():
      if self.process.poll() is not None or time.monotonic() > deadline:
        text, code = self.output()[-600:], self.process.poll()
        self.stop()
        ended = "is not ready" if code is None else f"ended with {code}"
        raise Wrong(f"{self.kind} {ended}: {text}")
      time.sleep(0.003)

  def _is_ready(self) -> bool:
    # Ours listens for a moment to find out whether anybody else does.
    if self.kind == OURS:
      return any(line.startswith("ready ") for line in self.output().splitlines())
    return is_listening(self.port)

  def output(self) -> str:
    with open(os.path.join(self.folder, "output"), encoding="utf-8", errors="replace") as file:
      return file.read().strip()

  def processes(self) -> list[int]:
    """All that serve: children too, as nginx has them with several workers."""
    path = f"/proc/{self.process.pid}/task/{self.process.pid}/children"
    with open(path, encoding="ascii") as file:
      return [self.process.pid, *map(int, file.read().split())]

  def is_running(self) -> bool:
    if self.successor is None:
      return self.process.poll() is None
    return os.path.exists(f"/proc/{self.successor}")

  def upgrade(self) -> None:
    """Has the program started anew. Ends when the new process serves, and only that is left."""
    starts = re.compile(r"process (\d+) starts, and will take over")
    before = len(starts.findall(self.output()))
    os.kill(self.successor or self.process.pid, signal.SIGUSR2)
    wait_for(
      lambda: min(len(starts.findall(self.output())), self.output().count(" ended")) > before,
      START_SECONDS, lambda: f"the new process did not take over: {self.output()[-600:]}")
    self.successor = int(starts.findall(self.output())[-1])

  def stop(self) -> None:
    if self.successor is not None:
      with contextlib.suppress(ProcessLookupError):
        os.kill(self.successor, signal.SIGKILL)
    for process in self.earlier:
      process.kill()
      process.wait()
    self.process.terminate()
    try:
      self.process.wait(2)
    except subprocess.TimeoutExpired:
      self.process.kill()
      self.process.wait()
    shutil.rmtree(self.folder, ignore_errors=True)


def find(kind: str, program: str | None = None) -> str:
  """The path of a proxy's program."""
  own = os.path.join(BIN, OURS)
  path = program or (own if kind == OURS else shutil.which(kind) or f"/usr/sbin/{kind}")
  if not os.access(path, os.X_OK):
    raise Wrong(f"there is no program {path}")
  return os.path.abspath(path)


def milliseconds(seconds: float | None, default: float) -> str:
  return f"{(default if seconds is None else seconds) * 1000:.0f}ms"


def nginx(settings: Settings, port: int, backends: list[int], folder: str) -> tuple[str, ...]:
  # In whole seconds.
  fail = f"{max(1, round(settings.fail_timeout or 10))}s"
  # nginx counts a status that leads to a retry as a failure.
  fails = 0 if settings.retries_on else 1
  upstreams = [(f"pool{number}", [backend]) for number, backend in enumerate(backends)]
  servers = "\n".join(
    f"""  upstream {name} {{
    {f'hash $arg_{settings.hashed_argument};' if settings.hashed_argument else ''}
    {' '.join(f'server 127.0.0.1:{one} max_fails={fails} fail_timeout={fail};' for one in ports)}
    keepalive {settings.kept};
    keepalive_requests {settings.backend_reuse[0]};
    keepalive_time {milliseconds(settings.backend_reuse[1], 0)};
  }}""" for name, ports in [("all", backends), *upstreams])
  locations = "\n".join(
    f"    location {path} {{ proxy_pass http://{pool}; }}" for path, pool in
    [*((path, f"pool{number}") for path, number in settings.routes),
     *([] if any(path == "/" for path, _ in settings.routes) else [("/", "all")])])
  if settings.own_route:
    locations += f"""
    location /own {{
      proxy_pass http://all;
      proxy_read_timeout {milliseconds(settings.own_route[0], 0)};
      client_max_body_size {settings.own_route[1]};
    }}"""
  addresses = "$proxy_add_x_forwarded_for" if settings.trusts else "$remote_addr"
  temporary = "\n".join(f"  {one}_temp_path {folder}/{one};" for one in (
    "client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
  several = settings.workers > 1
  text = f"""worker_processes {settings.workers};
master_process {'on' if several else 'off'};
daemon off;
user root;
pid {folder}/pid;
error_log stderr crit;
worker_rlimit_nofile 20000;
events {{ worker_connections 19000; }}
http {{
{temporary}
  access_log off;
  map $http_upgrade $connection_field {{ default upgrade; '' ''; }}
{servers}
  server {{
    listen 127.0.0.1:{port} backlog=4096;
    client_header_timeout {milliseconds(settings.head_timeout, 30)};
    client_body_timeout {milliseconds(settings.body_timeout, 60)};
    client_max_body_size {settings.body_bytes_max or 0};
    keepalive_timeout {milliseconds(settings.keep_alive_timeout, 75)};
    keepalive_requests {settings.client_reuse[0]};
    keepalive_time {milliseconds(settings.client_reuse[1], 0)};
    proxy_next_upstream error timeout {' '.join(f'http_{one}' for one in settings.retries_on)};
    proxy_connect_timeout {milliseconds(settings.connect_timeout, 5)};
    proxy_read_timeout {milliseconds(
      settings.first_byte_timeout or settings.answer_timeout or settings.tunnel_timeout, 60)};
    proxy_http_version 1.1;
    proxy_request_buffering off;
    proxy_buffering {'off' if settings.streams else 'on'};
    proxy_buffer_size 64k;
    proxy_buffers 8 64k;
    proxy_busy_buffers_size 128k;
    proxy_max_temp_file_size 0;
    proxy_set_header Host {'$proxy_host' if settings.sends_backend_as_host else '$http_host'};
    proxy_set_header Connection $connection_field;
    proxy_set_header Upgrade $http_upgrade;
    proxy_set_header X-Forwarded-For {addresses};
    proxy_set_header X-Forwarded-Proto $scheme;
    proxy_set_header X-Forwarded-Host $http_host;
    proxy_set_header Forwarded '';
{locations}
  }}
}}
"""
  return text, "-p", folder, "-c", "FILE"


def haproxy(settings: Settings, port: int, backends: list[int], _folder: str) -> tuple[str, ...]:
  def server(number: int, port: int) -> str:
    words = f"  server b{number} 127.0.0.1:{port} maxconn {settings.backend_requests_max}"
    if number in settings.weightless:
      words += " weight 0"
    if settings.sticky_cookie:
      words += f" cookie b{number}"
    if settings.reports_weights:
      words += (rf' agent-check agent-port {port} agent-send "GET /agent HTTP/1.1\r\n\r\n"'
                f" agent-inter {milliseconds(settings.check_interval, 0)}")
    return words

  servers = "\n".join(server(number, backend) for number, backend in enumerate(backends))
  name, argument = settings.sticky_cookie, settings.hashed_argument
  cookie = f"  cookie {name} insert indirect\n" if name else ""
  forwarded = "" if settings.trusts else "  http-request del-header X-Forwarded-For\n"
  text = f"""global
  nbthread {settings.workers}
  maxconn 7500
  tune.bufsize 32768
defaults
  mode http
  timeout http-request {milliseconds(settings.head_timeout, 30)}
  timeout client {milliseconds(settings.body_timeout, 60)}
  timeout connect {milliseconds(settings.connect_timeout, 5)}
  timeout server {milliseconds(settings.first_byte_timeout or settings.answer_timeout, 60)}
  timeout http-keep-alive {milliseconds(settings.keep_alive_timeout, 75)}
  timeout tunnel {milliseconds(settings.tunnel_timeout, 3600)}
  timeout queue {milliseconds(settings.queue_timeout, 10)}
  option http-keep-alive
  http-reuse always
  option redispatch 1
  retries 3
frontend clients
  bind 127.0.0.1:{port} backlog 4096
{forwarded}  option forwardfor
  default_backend all
backend all
  balance {f'url_param {argument}' if argument else 'roundrobin'}
  retry-on conn-failure empty-response {' '.join(map(str, settings.retries_on))}
  http-request disable-l7-retry if METH_POST
{cookie}{servers}
"""
  return text, "-db", "-f", "FILE"


def ours(settings: Settings, port: int, backends: list[int], _folder: str) -> tuple[str, ...]:
  server = {"listen": f"127.0.0.1:{port}", "worker-threads": settings.workers,
            "max-connections": 19000}
  times = {
    "head": settings.head_timeout, "body": settings.body_timeout,
    "connect": settings.connect_timeout, "first-byte": settings.first_byte_timeout,
    "answer": settings.answer_timeout, "keep-alive": settings.keep_alive_timeout,
    "tunnel": settings.tunnel_timeout, "queue": settings.queue_timeout}
  limits: dict[str, float | None] = {"body-bytes": settings.body_bytes_max}
  reuses = {"kept-backend": settings.backend_reuse, "keep-alive": settings.client_reuse}
  for name, reuse in reuses.items():
    if reuse != ENDLESS:
      limits |= {f"{name}-requests": reuse[0], f"{name}-age": reuse[1]}
  argument = settings.hashed_argument
  interval = settings.check_interval
  health = {"interval": milliseconds(interval, 0), "path": "/check"} | (
    {"timeout": milliseconds(interval / 2, 0)} if interval else {}) | (
    {"weight-header": "X-Weight"} if settings.reports_weights else {})
  fail = {"fail-timeout": milliseconds(settings.fail_timeout, 10),
          "max-connections": settings.backend_requests_max}
  addresses = [*(f"127.0.0.1:{one}" for one in backends), *settings.names]
  pools = [{"address": one, "weight": 0 if number in settings.weightless else None} | fail
           for number, one in enumerate(addresses)]
  text = [
    *section("[server]", server),
    *section("[proxy]", {
      "via": settings.sends_via, "backend-as-host": settings.sends_backend_as_host,
      "fail-on": [str(one) for one in settings.fails_on],
      "retry-on": settings.retries_on or None,
      "sticky-cookie": settings.sticky_cookie, "balance": "hash" if argument else None,
      "hash-key": f"query:{argument}" if argument else None}),
    *section("[timeouts]", {
      name: milliseconds(time, 0) for name, time in times.items() if time is not None}),
    *section("[limits]", limits), *section("[health]", health),
    *section("[access]", {"trusted-proxies": ["127.0.0.1"] if settings.trusts else []}),
    *section("[admin]", {"listen": "off"})]
  if settings.routes:
    for path, number in settings.routes:
      name = f"pool{number}"
      text += section("[[pools]]", {"name": name, "backends": [pools[number]["address"]]})
      text += section("[[routes]]", {"path": path, "pool": name})
  else:
    for pool in pools:
      text += section("[[backends]]", pool)
  if settings.own_route:
    text += section("[[routes]]", {
      "path": "/own", "pool": "default", "first-byte-timeout": settings.own_route[0],
      "body-bytes": settings.own_route[1]})
  return "\n".join(text) + "\n", "run", "-c", "FILE"


def section(name: str, values: collections.abc.Mapping[str, object]) -> list[str]:
  """Lines of a TOML file, whose numbers, texts and lists are written as those of JSON. Values
  that are None are left out."""
  return [
    name, *(f"{key} = {json.dumps(value)}" for key, value in values.items() if value is not None)]
