"""A node's HTTP port gets what no client should send, while another client reads and writes."""

import http.client
import itertools
import re
import resource
import socket
import time

import pytest

from bad_requests import REFUSED, raw
from load import Load

HOST = "Host: localhost"
GET = "GET /livez HTTP/1.1"
SLOW_SECONDS = 15

# What is sent besides that which the HTTP proxy refuses, too, and the status of each answer.
CASES = {
  "equal lengths are one": (raw(GET, HOST, "Content-Length: 0", "Content-Length: 0"), [200]),
  "an empty line before the request": (b"\r\n" + raw(GET, HOST), [200]),
  "lines that end in LF alone": (f"{GET}\n{HOST}\n\n".encode(), [200]),
  "a long body": (raw("PUT /v1/kv/a HTTP/1.1", HOST, f"Content-Length: {(16 << 20) + 1}"), [413]),
  "the absolute form": (raw("GET http://localhost/livez HTTP/1.1", "Host: other"), [200]),
  "requests one after the other": (raw(GET, HOST) * 3, [200, 200, 200]),
  "another site's name": (raw("GET /status HTTP/1.1", "Host: example.org"), [421]),
  "another site's page": (raw("GET /status HTTP/1.1", HOST, "Origin: http://example.org"), [403]),
}


@pytest.fixture
def address(shape):
  """Of the node's HTTP port, which has to serve another client all the time."""
  address = shape.store.http_address(shape.node)
  wire, numbers = http.client.HTTPConnection(*address, timeout=SLOW_SECONDS), itertools.count()

  def ask(method, body=None):
    wire.request(method, "/v1/kv/bystander", body)
    answer = wire.getresponse()
    assert answer.status < 400, answer.read()
    return answer.read().decode()

  def step():
    ask("PUT", value := str(next(numbers)))
    assert ask("GET") == value

  with Load(step, pause=0.01) as bystander:
    yield address
    assert bystander.goes_on(10)


def statuses(answer):
  return [int(code) for code in re.findall(rb"HTTP/1\.1 (\d{3}) ", answer)]


def exchange(address, sent):
  """The statuses of all answers, until the connection ends."""
  with socket.create_connection(address, SLOW_SECONDS) as wire:
    wire.sendall(sent)
    wire.shutdown(socket.SHUT_WR)
    return statuses(wire.makefile("rb").read())


@pytest.mark.shapes(groups=2, routing="proxy")
def test_invalid_and_unusual_requests(address):
  for name, sent, allowed, _ in REFUSED:
    codes = exchange(address, sent.replace(b"example.org", b"localhost"))
    # A length that is too great is 400 or 413.
    assert len(codes) == 1 and codes[0] in (*allowed, 413), name
  for name, (sent, expected) in CASES.items():
    assert exchange(address, sent) == expected, name


@pytest.mark.shapes(groups=2, routing="proxy", asked="leader")
def test_slow_heads_time_out(address):
  """One client sends a byte a second, and one nothing after half a head."""
  end, codes = time.monotonic() + SLOW_SECONDS, None
  with socket.create_connection(address, SLOW_SECONDS) as silent:
    silent.sendall(f"{GET}\r\n".encode())
    with socket.create_connection(address, 1) as slow:
      slow.sendall(b"GET ")
      while codes is None and time.monotonic() < end:
        try:
          codes = statuses(slow.recv(4096))
        except TimeoutError:
          slow.sendall(b"a")
    assert codes == statuses(silent.makefile("rb").read()) == [408]


@pytest.mark.shapes(groups=2, routing="proxy", asked="leader")
def test_ten_thousand_connections_at_once(address):
  """Some are served, the others are refused, and afterwards all is well."""
  count = min(10_000, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 200)
  wires, served = [socket.create_connection(address, SLOW_SECONDS) for _ in range(count)], 0
  for wire in wires:
    try:
      wire.sendall(raw(GET, HOST))
      served += statuses(wire.recv(4096)) == [200]
    except OSError:
      continue
  for wire in wires:
    wire.close()
  assert served > 0
  assert exchange(address, raw(GET, HOST)) == [200]
