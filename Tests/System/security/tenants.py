"""A cluster that requires logins at all ports, for users with rules."""

import base64
import contextlib
import hashlib
import http.client
import os
import pathlib

from by_hand import Cluster
from gateway import Gateway
from processes import PATIENCE
from resp import OK, Connection

PASSWORD = "sesame"
SETTINGS = """
[redis]
routing = "proxy"
notify = "KEA"
[log]
audit-log = "{name}.audit"
[access]
node-password-file = "nodes.secret"
require-login = true
"""


def save(name, content):
  """Replaces a file that only its owner can read."""
  new = pathlib.Path(f"{name}.new")
  new.touch(0o600)
  new.write_bytes(content if isinstance(content, bytes) else content.encode())
  os.replace(new, name)


def user(name, **settings):
  settings |= {"name": name, "password-hash": hashlib.sha256(PASSWORD.encode()).hexdigest()}
  return "[[users]]\n" + "".join(f"{key} = '{value}'\n" for key, value in settings.items())


def log_in(address, name):
  connection = Connection(address, PATIENCE)
  assert connection.ask("AUTH", name, PASSWORD) == OK
  return connection


class Tenants(Cluster):
  """`users` continues the table `[access]`. The user `root` may do everything."""

  def __init__(self, ports, users, **shape):
    save("nodes.secret", "among nodes\n")
    save("user.secret", f"{PASSWORD}\n")
    super().__init__(ports, self.settings(users), **shape)
    self.servers = self.nodes[len(self.groups[0]):]
    self.join("--user", "root", "--password-file", "user.secret")

  @staticmethod
  def settings(users):
    return SETTINGS + users + user("root", right="administer")

  def change(self, users):
    for node in self.nodes:
      node.write(self.settings(users))

  def redis(self, name, node=0):
    return log_in(("127.0.0.1", self.servers[node].redis), name)

  def native(self, name):
    return self.patient.plus("--user", name, "--password-file", "user.secret")

  def etcd(self, name, node=0):
    basic = base64.b64encode(f"{name}:{PASSWORD}".encode()).decode()
    return Gateway(("127.0.0.1", self.servers[node].http), f"Basic {basic}")

  def http(self, name, method, path, body=None, fields=()):
    """The status and the body."""
    gateway = self.etcd(name)
    link = http.client.HTTPConnection(*gateway.address, timeout=PATIENCE)
    with contextlib.closing(link):
      link.request(method, path, body, gateway.fields | dict(fields))
      response = link.getresponse()
      return response.status, response.read()
