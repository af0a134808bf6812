"""Sends the HTTP port of a node what no client should: requests that are no valid HTTP, slow ones,
half-closed connections, and thousands at once. Each refusal is held against a table, while another
client goes on reading and writing."""

import argparse
import http.client
import re
import resource
import socket
import time

from load import Load
from processes import Wrong, end_with, resident_bytes
from request_cases import REFUSED, raw
from resp import address

HOST = "Host: localhost"
GET = "GET /livez HTTP/1.1"
SLOW_SECONDS = 15

# What is sent besides that which the HTTP proxy refuses, too, and the status codes of the answers,
# in their order.
CASES: list[tuple[str, bytes, list[int]]] = [
  ("equal lengths are one", raw(GET, HOST, "Content-Length: 0", "Content-Length: 0"), [200]),
  ("an empty line before the request", b"\r\n" + raw(GET, HOST), [200]),
  ("lines that end in LF alone", f"{GET}\n{HOST}\n\n".encode(), [200]),
  ("a long body",
   raw("PUT /v1/kv/a HTTP/1.1", HOST, f"Content-Length: {(16 << 20) + 1}"), [413]),
  ("the absolute form", raw("GET http://localhost/livez HTTP/1.1", "Host: other"), [200]),
  ("requests one after the other", raw(GET, HOST) * 3, [200, 200, 200]),
  ("another site's name", raw("GET /status HTTP/1.1", "Host: example.org"), [421]),
  ("another site's page", raw("GET /status HTTP/1.1", HOST, "Origin: http://example.org"), [403]),
]


class Port:
  def __init__(self, host: str, port: int) -> None:
    self.place = (host, port)

  def connect(self) -> socket.socket:
    return socket.create_connection(self.place, timeout=SLOW_SECONDS)

  def codes(self, sent: bytes) -> list[int]:
    """The status codes of all answers, until the connection ends or nothing more comes."""
    with self.connect() as wire:
      wire.sendall(sent)
      wire.shutdown(socket.SHUT_WR)
      return statuses(read_all(wire))


def read_all(wire: socket.socket) -> bytes:
  got = bytearray()
  while part := wire.recv(1 << 16):
    got += part
  return bytes(got)


def statuses(answer: bytes | bytearray) -> list[int]:
  return [int(code) for code in re.findall(rb"HTTP/1\.1 (\d{3}) ", answer)]


class Bystander(Load):
  """A client that writes and reads a key all the time on one connection."""

  def __init__(self, place: tuple[str, int]) -> None:
    self.wire = http.client.HTTPConnection(*place, timeout=SLOW_SECONDS)
    super().__init__(self.step, pause=0.002)

  def step(self) -> None:
    body = str(self.count)
    self.ask("PUT", body)
    if (answer := self.ask("GET")) != body:
      raise Wrong(f"it read {answer!r} instead of {body!r}")

  def ask(self, method: str, body: str | None = None) -> str:
    self.wire.request(method, "/v1/kv/bystander", body)
    answer = self.wire.getresponse()
    text = answer.read().decode()
    if answer.status >= 400:
      raise Wrong(f"it was answered {answer.status} {text}")
    return text


def check_cases(port: Port) -> list[str]:
  faults = []
  for _, name, sent, statuses, _ in REFUSED:
    codes = port.codes(sent.replace(b"example.org", b"localhost"))
    # A length that is too great is 400 or 413.
    if len(codes) != 1 or codes[0] not in (*statuses, 413):
      faults.append(f"{name}: {codes} instead of one of {statuses}")
  for name, sent, expected in CASES:
    if (codes := port.codes(sent)) != expected:
      faults.append(f"{name}: {codes} instead of {expected}")
  return faults


def check_slow(port: Port) -> list[str]:
  """One sends a byte a second, one nothing behind half a head: both are told so in time."""
  begin = time.monotonic()
  with port.connect() as silent, port.connect() as slow:
    silent.sendall(f"{GET}\r\n".encode())
    slow.sendall(b"GET ")
    slow.settimeout(1)
    codes: list[int] = []
    while not codes and time.monotonic() < begin + SLOW_SECONDS:
      try:
        codes = statuses(slow.recv(4096)) or [0]
      except TimeoutError:
        slow.sendall(b"a")
    return [] if [codes, statuses(read_all(silent))] == [[408], [408]] else ["slow heads: no 408"]


def check_crowd(port: Port, count: int) -> tuple[list[str], str]:
  """So many connections at once: some are served, others refused, and afterwards all is well."""
  soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
  resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, max(soft, count + 200)), hard))
  wires: list[socket.socket] = []
  served = refused = 0
  for _ in range(count):
    try:
      wires.append(port.connect())
    except OSError as error:
      return [f"connection {len(wires) + 1} failed: {error}"], ""
  for wire in wires:
    try:
      wire.sendall(raw(GET, HOST))
      codes = statuses(wire.recv(4096))
    except OSError:
      codes = []
    served += codes == [200]
    refused += codes == [503]
  for wire in wires:
    wire.close()
  closed = count - served - refused
  text = f"{count} connections: {served} served, {refused} told 503, {closed} closed"
  return ([] if served > 0 and port.codes(raw(GET, HOST)) == [200] else [text]), text


def main() -> int:
  parser = argparse.ArgumentParser(description=__doc__)
  parser.add_argument("address", metavar="HOST:PORT", type=address, help="a node's HTTP port")
  parser.add_argument("--pid", type=int, help="the node's process, whose memory is looked at")
  parser.add_argument("--connections", type=int, default=10_000)
  options = parser.parse_args()
  port = Port(*options.address)
  before = resident_bytes(options.pid) if options.pid else 0
  with Bystander(port.place) as bystander:
    faults = check_cases(port) + check_slow(port)
    crowd, text = check_crowd(port, options.connections)
  after = resident_bytes(options.pid) if options.pid else 0
  faults += crowd
  if bystander.count < 10:
    faults.append(f"the other client was answered {bystander.count} times only")
  for fault in faults:
    print(f"FAILED: {fault}")
  print(f"{len(REFUSED) + len(CASES)} bad requests; {text}; another client was answered "
        f"{bystander.count} times, at the longest after {bystander.longest * 1000:.0f} ms"
        + (f"; memory {before >> 20} MiB before, {after >> 20} after" if options.pid else ""))
  return 1 if faults else 0


if __name__ == "__main__":
  end_with(main)
