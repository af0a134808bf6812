"""The time that a slow reader takes does not count against the nodes."""

import itertools
import json
import os
import pathlib
import select
import socket
import subprocess
import time

import pytest

import reader
from load import Load
from processes import PATIENCE, run
from resp import request
from sources import ours

MIB, VALUE_BYTES = 1 << 20, 16 << 10
TOGETHER = [f"together:{number}" for number in range(32)]


@pytest.fixture
def store(start_store):
  return start_store(routing="proxy", controllers=1, groups=2, replicas=1, shards=16)


def fill(store, mebibytes):
  client, count = ours(store), mebibytes * MIB // VALUE_BYTES
  for first in range(0, count, 64):
    client.mset({f"{{{first}}}{number}": os.urandom(VALUE_BYTES) for number in range(64)})
  return count


def start_backup(store):
  with open("messages", "wb") as messages:
    return subprocess.Popen(
      store.cli.plus("backup", "-", "--one-moment").words, stdout=subprocess.PIPE, stderr=messages,
      env=store.cli.environment)


def test_a_backup_to_a_slow_reader_shows_one_moment(store, size):
  """The pause is longer than the time limit of a request."""
  mebibytes, rate, pause = size((16, 8 * MIB, 5), (256, MIB, 10))
  count, client, numbers = fill(store, mebibytes), ours(store), itertools.count(1)
  client.mset(dict.fromkeys(TOGETHER, 0))
  with (Load(lambda: client.mset(dict.fromkeys(TOGETHER, next(numbers))), pause=0.01) as writes,
        start_backup(store) as backup, open("backup.tar", "wb") as archive):
    while piece := backup.stdout.read(1 << 16):
      archive.write(piece)
      time.sleep(pause if archive.tell() == 2 * MIB else len(piece) / rate)
  said = pathlib.Path("messages").read_text()
  assert backup.returncode == 0 and "Starting again" not in said and writes.count > 1, said
  assert json.loads(store.cli("backup", "verify", "backup.tar", "--json"))["oneMoment"]
  os.mkdir("backup")
  run("tar", "-xf", "backup.tar", "-C", "backup")
  saved = reader.read("backup")
  assert len(saved) == count + len(TOGETHER)
  assert len({saved[key.encode()] for key in TOGETHER}) == 1


def test_a_backup_whose_reader_hangs_can_be_stopped(store):
  fill(store, 4)
  with start_backup(store) as backup:
    assert select.select([backup.stdout], [], [], PATIENCE)[0]
    backup.terminate()
    assert backup.wait(PATIENCE) == 130
  assert "The archive is incomplete" in pathlib.Path("messages").read_text()


def test_a_client_of_sync_may_pause(store, size):
  """Only the long form pauses for longer than nodes keep a state that nobody asks for."""
  mebibytes, pause = size((1, 0), (64, 70))
  fill(store, mebibytes)
  with socket.create_connection(store.redis_address("g1n1"), PATIENCE) as connection:
    connection.sendall(request("REPLCONF", "capa", "eof", "rdb-only", 1) + request("SYNC"))
    stream = connection.makefile("rb")
    assert stream.readline() == b"+OK\r\n"
    mark, received = stream.readline().strip().removeprefix(b"$EOF:"), bytearray()
    time.sleep(pause)
    while not received.endswith(mark):
      piece = stream.read1(MIB)
      assert piece, "the node has closed the connection"
      received += piece
  assert len(received) > mebibytes * MIB
