"""Reads the files of backups as docs/internals/storage-format.md describes them: a judge for
the store's own reader. It looks at no checksum."""

import json
import os
import struct
import typing

HEAD_BYTES = 32


def varint(data: bytes, place: int) -> tuple[int, int]:
  """A number, and the place behind it."""
  value = shift = 0
  while True:
    byte = data[place]
    place += 1
    value |= (byte & 0x7F) << shift
    shift += 7
    if byte < 0x80:
      return value, place


def blob(data: bytes, place: int) -> tuple[bytes, int]:
  count, place = varint(data, place)
  return data[place : place + count], place + count


def records(data: bytes) -> typing.Iterator[tuple[bytes, bytes | None]]:
  """The keys of a part with their values; None for a key that is gone."""
  place = HEAD_BYTES
  while True:
    (count,) = struct.unpack_from("<I", data, place)
    if count == 0:
      return
    place += 4
    end = place + count
    while place < end:
      kind = data[place]
      key, place = blob(data, place + 1)
      if kind == 2:
        yield key, None
        continue
      for _ in ("version", "change", "deadline"):
        _, place = varint(data, place)
      value, place = blob(data, place)
      yield key, value
    place = end + 4


def folders(path: str) -> list[str]:
  """The full backup, then the incremental ones."""
  inner = sorted(name for name in os.listdir(path) if name.startswith("incremental-"))
  return [path, *(os.path.join(path, name) for name in inner)]


def read(path: str) -> dict[bytes, bytes]:
  """All keys that a chain of backups has, with their values."""
  found: dict[bytes, bytes] = {}
  for folder in folders(path):
    with open(os.path.join(folder, "manifest.json"), encoding="utf-8") as file:
      manifest = json.load(file)
    for part in (part for shard in manifest["shards"] for part in shard["parts"]):
      with open(os.path.join(folder, part["name"]), "rb") as file:
        for key, value in records(file.read()):
          if value is None:
            del found[key]
          else:
            found[key] = value
  return found
