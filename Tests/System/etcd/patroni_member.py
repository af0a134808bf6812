"""One Patroni with its PostgreSQL."""

import glob
import json
import os
import pathlib
import signal
import urllib.request

from processes import PATIENCE, Command, wait_for

POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin"), default="postgresql")
# PostgreSQL refuses to run as root, but it only has to look like another user.
UNPRIVILEGED = ("unshare", "--map-user=1000", "--map-group=1000") if os.geteuid() == 0 else ()
# Patroni's shortest time for the primary's lease, in seconds.
LEASE = 20


class Member:
  def __init__(self, name, store_address, ports, **login):
    self.name, self.api, self.port = name, f"127.0.0.1:{next(ports)}", next(ports)
    self.login = login
    self.start(store_address)

  def start(self, store_address):
    name, address, folder = self.name, f"127.0.0.1:{self.port}", pathlib.Path.cwd()
    pathlib.Path(f"{name}.yml").write_text(json.dumps({
      "scope": "shop", "name": name,
      "etcd3": {"hosts": "{}:{}".format(*store_address)} | self.login,
      "restapi": {"listen": self.api, "connect_address": self.api}, "watchdog": {"mode": "off"},
      "bootstrap": {"dcs": {"ttl": LEASE, "loop_wait": 1, "retry_timeout": 9},
                    "initdb": ["no-sync", {"locale": "C"}]},
      "postgresql": {
        "listen": address, "connect_address": address, "bin_dir": POSTGRES,
        "data_dir": str(folder / name), "pgpass": str(folder / f"{name}.pgpass"),
        "basebackup": ["no-sync", {"checkpoint": "fast"}],
        "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB"},
        "pg_hba": [f"host {what} all 127.0.0.1/32 trust" for what in ("all", "replication")],
        "authentication": {"superuser": {"username": "postgres"},
                           "replication": {"username": "copier"}}},
    }))
    self.process = Command(*UNPRIVILEGED, "patroni", f"{name}.yml").start(log=f"{name}.log")

  def is_a(self, role):
    try:
      return urllib.request.urlopen(f"http://{self.api}/{role}", timeout=10).status == 200
    except OSError:
      return False

  def become(self, role):
    wait_for(lambda: self.is_a(role), PATIENCE, f"{self.name} is no {role}", 0.2)

  def sql(self, statement):
    return Command(f"{POSTGRES}/psql", "-h127.0.0.1", f"-p{self.port}", "-Upostgres", "-XAtqc")(
      statement, check=False).strip()

  def kill(self):
    self.process.kill()
    os.kill(int(pathlib.Path(self.name, "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)
