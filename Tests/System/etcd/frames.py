"""HTTP/2 by hand, for clients that no library would be."""

import socket
import struct

import hpack
from aetcd.rpc import rpc_pb2

from processes import PATIENCE

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags=0, stream=0, payload=b""):
  return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload


def block(method):
  """It refers to no table, so it can be repeated."""
  return hpack.Encoder().encode([
    (":method", "POST", True), (":scheme", "http", True),
    (":path", f"/etcdserverpb.{method}", True), ("content-type", "application/grpc", True)])


def call(stream, head, message, flags=END_STREAM):
  return (frame(HEADERS, END_HEADERS, stream, head)
          + frame(DATA, flags, stream, struct.pack(">BI", 0, len(message)) + message))


def watch_request(key):
  return rpc_pb2.WatchRequest(create_request={"key": key}).SerializeToString()


class Link:
  """A connection that has sent its preface. It only reads when it is told to."""

  def __init__(self, address, settings=b""):
    self.socket = socket.socket()
    self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    self.socket.settimeout(PATIENCE)
    self.socket.connect(address)
    self.send = self.socket.sendall
    self.send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, payload=settings))
    self.file = self.socket.makefile("rb")

  def until(self, kind):
    """The payload of the next frame of this kind."""
    while True:
      head = self.file.read(9)
      payload = self.file.read(int.from_bytes(head[:3]))
      if head[3] == kind:
        return payload

  def close(self):
    self.file.close()
    self.socket.close()
