"""Hosts in three zones that are some milliseconds apart. Use them inside `isolated`.

Each zone is a bridge with a tap device, and a relay carries frames from tap to tap, because many
kernels lack netem. The test's own network is a fourth place, as far from each zone as the others.
"""

import collections
import fcntl
import os
import select
import signal
import socket
import struct
import sys
import time

from hosts import IP, Host
from processes import PATIENCE

ZONES = "abc"
OWN_NUMBER = 100
# From <linux/if_tun.h>. With offloads a frame has up to 64 KiB of a TCP stream behind a header, so
# the relay has little to do, while TCP sees the usual size of segments.
TUNSETIFF, TAP_WITH_HEADER, HEADER_BYTES = 0x400454CA, 0x5002, 10
TUNSETOFFLOAD, CHECKSUMS_AND_SEGMENTS = 0x400454D0, 0x3
SINK = """import socket
with socket.create_server(("", 5001)) as server:
  print(flush=True)
  connection = server.accept()[0]
  while connection.recv(1 << 20): pass"""


def zone_of(number):
  return ZONES[(number - 1) % len(ZONES)]


def open_tap(name):
  tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
  fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name.encode(), TAP_WITH_HEADER))
  fcntl.ioctl(tap, TUNSETOFFLOAD, CHECKSUMS_AND_SEGMENTS)
  IP("link", "set", name, "up")
  return tap


def relay(taps, seconds):
  """A switch that holds each frame for so long. It learns behind which tap an address is."""
  held, places = collections.deque(), {}
  while True:
    wait = max(0, held[0][0] - time.monotonic()) if held else None
    for tap in select.select(taps, [], [], wait)[0]:
      frame = os.read(tap, 1 << 17)
      target, source = struct.unpack_from("6s6s", frame, HEADER_BYTES)
      places[source] = tap
      others = {places[target]} if target in places else set(taps)
      held.append((time.monotonic() + seconds, others - {tap}, frame))
    while held and held[0][0] <= time.monotonic():
      _, others, frame = held.popleft()
      for other in others:
        os.write(other, frame)


class Zones(dict):
  """`zones[4]` is the host 10.0.0.4 in zone a; it is made when it is first used."""

  def __init__(self, round_trip_seconds):
    self.network = "zones"
    IP("netns", "attach", self.network, os.getpid())
    taps = [open_tap(name) for name in ("own", *(f"tap-{zone}" for zone in ZONES))]
    IP("address", "add", f"10.0.0.{OWN_NUMBER}/24", "dev", "own")
    for zone in ZONES:
      IP("link", "add", f"zone-{zone}", "up", "type", "bridge")
      self.connect(zone)
    if not os.fork():
      try:
        # In a session of its own it gets as much processor time as each server.
        os.setsid()
        relay(taps, round_trip_seconds / 2)
      finally:
        sys.excepthook(*sys.exc_info())
        os.kill(os.getpid(), signal.SIGKILL)

  def __missing__(self, number):
    return self.setdefault(number, Host(self.network, number, f"zone-{zone_of(number)}"))

  def cut(self, zone):
    """Its hosts reach only each other, and nobody is told."""
    IP("link", "set", f"tap-{zone}", "nomaster")

  def connect(self, zone):
    IP("link", "set", f"tap-{zone}", "master", f"zone-{zone}")

  def unplug(self, number):
    """Nothing comes from it any more, not even the news that its connections have ended."""
    IP("link", "set", f"host{number}", "down")

  def plug(self, number):
    IP("link", "set", f"host{number}", "up")

  def measure(self, number, mebibytes):
    """The seconds of a round trip to a host, and the MiB a second of one TCP connection."""
    sink = self[number].command.start(sys.executable, "-c", SINK)
    sink.stdout.readline()
    trips = []
    for _ in range(5):
      with socket.socket() as probe:
        begin = time.monotonic()
        probe.connect_ex((self[number].address, 5002))
        trips.append(time.monotonic() - begin)
    begin = time.monotonic()
    with socket.create_connection((self[number].address, 5001), PATIENCE) as stream:
      for _ in range(mebibytes):
        stream.sendall(bytes(1 << 20))
      stream.shutdown(socket.SHUT_WR)
      stream.recv(1)
    rate = mebibytes / (time.monotonic() - begin)
    assert sink.wait(PATIENCE) == 0
    return min(trips), rate
