"""A name server that knows what it is told, and says of all other names that they do not exist."""

import socket
import struct
import threading

ADDRESS, INTERNET = 1, 1
SECONDS = 5


class NameServer(threading.Thread):
  """Answers until the script ends."""

  def __init__(self, host: str) -> None:
    super().__init__(daemon=True)
    # The IPv4 address of each name, in small letters.
    self.addresses: dict[str, str] = {}
    self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    self.socket.bind((host, 53))

  def run(self) -> None:
    while True:
      question, sender = self.socket.recvfrom(512)
      self.socket.sendto(self.answer(question), sender)

  def answer(self, message: bytes) -> bytes:
    """RFC 1035, section 4: the header, the question, and an address if there is one."""
    end, labels = 12, []
    while length := message[end]:
      labels.append(message[end + 1 : end + 1 + length].decode().lower())
      end += 1 + length
    question = message[12 : end + 5]
    kind = struct.unpack(">H", question[-4:-2])[0]
    address = self.addresses.get(".".join(labels))
    record = b""
    if address and kind == ADDRESS:
      # The name is that of the question, at byte 12.
      record = struct.pack(">HHHIH", 0xC00C, ADDRESS, INTERNET, SECONDS, 4)
      record += socket.inet_aton(address)
    flags = 0x8580 if address else 0x8583
    return message[:2] + struct.pack(">HHHHH", flags, 1, bool(record), 0, 0) + question + record
