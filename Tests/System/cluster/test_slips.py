"""Mistakes of an operator who repairs a group must not cost it a replica."""

import contextlib
import pathlib
import re

from by_hand import Cluster, Node
from processes import SERVER
from resp import Connection

LOGINS = """redis.password-file = "clients.secret"
access.node-password-file = "nodes.secret"
access.require-login = true
"""
PROXY = 'redis.routing = "proxy"'


def test_recover_logs_in_and_finds_that_the_group_works(ports):
  pathlib.Path("nodes.secret").write_text("a password for the nodes")
  pathlib.Path("clients.secret").write_text("a password for the clients")
  with Cluster(ports, LOGINS, replicas=3) as cluster:
    cluster.patient = cluster.patient.plus("--password-file=clients.secret")
    cluster.join()
    cluster.patient.wait_for("", "status", "--check")
    node = cluster.groups[1][0]
    node.program.kill()
    cluster.patient("put", "greeting", "hello")
    recover = SERVER.plus("recover", "--data", node.name, "--yes")
    recover.expect(78, "the node's settings with -c")
    for options in (["-c", f"{node.name}.toml"], ["--node-password-file=nodes.secret"]):
      recover.expect(78, "a majority of group 1 still exists", *options)
    cluster.nodes.remove(node)


def test_wrong_ids_and_ports_of_a_new_replica(ports):
  with Cluster(ports, PROXY, replicas=3) as cluster:
    cli = cluster.patient
    cluster.join()
    cli("put", "greeting", "hello")
    new = Node("new", ports)
    new.settings += f"cluster.controllers = {[one.address for one in cluster.groups[0]]}\n"
    new.write(PROXY)
    said = SERVER.expect(0, "", "init", "--data", new.name, "--cluster=shop", "--group=1", "--join",
                         f"{new.address}+{new.redis}")
    identity = re.findall(r"replica (\w{16})", said)[0]
    new.start()
    cluster.nodes.append(new)
    cli.expect(1, f"has the id {identity}", "group", "add", 1, f"{'1' * 16}={new.address}")
    cli("group", "add", 1, f"{identity}={new.address}")

    def restart(*refused):
      new.program.kill()
      if refused:
        SERVER.expect(78, "nothing was changed", "run", "--data", new.name, "-c", "new.toml",
                      *refused)
      new.start()
      cli.wait_for("", "status", "--check")
      with contextlib.closing(Connection(("127.0.0.1", new.redis))) as connection:
        assert connection.ask("GET", "greeting").content == b"hello"

    restart()
    restart("--advertise", f"{new.address}+{next(ports)}")
