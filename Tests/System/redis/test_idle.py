"""Thousands of connections that say nothing, and some that send a byte a second. Prints what
another client notices of them."""

import contextlib
import select
import socket
import time

import pytest

from processes import resident_bytes
from resp import OK, request

IDLE, SLOW = 5000, 1000
IDLE_BYTES_MAX = 8 << 10
SLOW_REQUEST = request("ECHO", b"a" * 1000)


def measure(name, client, key, seconds):
  times, end = [], time.monotonic() + seconds
  while (begin := time.monotonic()) < end:
    assert client.ask("SET", key, "value") == OK
    times.append((time.monotonic() - begin) * 1000)
  times.sort()
  print(f"{name}: SET takes", *(
    f"p{share} {times[(len(times) - 1) * share // 100]:.3f} ms" for share in (50, 99, 100)))


@pytest.mark.shapes(groups=1, routing="proxy", asked="leader")
def test_idle_and_slow_connections_cost_little(shape, size):
  client, key, process = shape.connect(), f"{shape.tag}key", shape.store.process(shape.node)
  seconds, stack = size(1, 5), contextlib.ExitStack()

  def connect(count):
    # From 200 addresses, since a server may limit how many come from one.
    return [stack.enter_context(socket.create_connection(shape.address, 20, (f"127.0.0.{n}", 0)))
            for n in list(range(1, 201)) * (count // 200)]

  with stack:
    measure("alone", client, key, seconds)
    before = resident_bytes(process)
    idle = connect(IDLE)
    client.ask("PING")
    cost = (resident_bytes(process) - before) / IDLE
    measure(f"with {IDLE} idle connections of {cost:.0f} bytes", client, key, seconds)
    assert cost <= IDLE_BYTES_MAX
    slow, poll = connect(SLOW), select.poll()
    for place in range(seconds):
      for link in slow:
        link.send(SLOW_REQUEST[place : place + 1])
      measure(f"and {SLOW} slow ones", client, key, 1)
    for link in idle:
      poll.register(link, select.POLLIN)
    assert not poll.poll(0), "idle connections were closed"
