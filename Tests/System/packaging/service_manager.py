#!/usr/bin/env python3
"""Plays systemd for one replica: `service_manager.py PROGRAM ARGUMENT...` starts it with
NOTIFY_SOCKET set, has it read its settings again and stops it, and ends with 0 if it told all that
sd_notify(3) asks for. It does so twice: with a socket that has a path, and with an abstract one."""

import os
import signal
import socket
import subprocess
import sys
import tempfile
import time

PATIENCE = 20.0


def fields(news: bytes) -> dict[str, str]:
  """The assignments of one datagram."""
  return dict(line.split("=", 1) for line in news.decode().strip().split("\n"))


def expect(told: dict[str, str], wanted: dict[str, str]) -> None:
  if any(told.get(name) != value for name, value in wanted.items()):
    sys.exit(f"the program told {told} where {wanted} was due")


def supervise(command: list[str], address: str) -> None:
  manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
  manager.bind(address.replace("@", "\0", 1) if address.startswith("@") else address)
  manager.settimeout(PATIENCE)
  program = subprocess.Popen(
    command, env={**os.environ, "NOTIFY_SOCKET": address}, stdout=subprocess.DEVNULL)
  try:
    ready = fields(manager.recv(4096))
    expect(ready, {"READY": "1"})
    if not ready.get("STATUS"):
      sys.exit(f"the program told no STATUS: {ready}")

    before = time.monotonic_ns() // 1_000
    program.send_signal(signal.SIGHUP)
    reloading = fields(manager.recv(4096))
    expect(reloading, {"RELOADING": "1"})
    # systemd takes a reload for the one that it ordered only if it began after the order.
    if not before <= int(reloading["MONOTONIC_USEC"]) <= time.monotonic_ns() // 1_000:
      sys.exit(f"{reloading} is not of the time of the signal, {before}")
    expect(fields(manager.recv(4096)), {"READY": "1"})

    program.terminate()
    expect(fields(manager.recv(4096)), {"STOPPING": "1"})
    if (code := program.wait(PATIENCE)) != 0:
      sys.exit(f"the program ended with {code}")
  finally:
    program.kill()
    manager.close()


def main() -> None:
  with tempfile.TemporaryDirectory() as folder:
    supervise(sys.argv[1:], f"{folder}/notify")
  supervise(sys.argv[1:], f"@shardkv-test-{os.getpid()}")


if __name__ == "__main__":
  main()
