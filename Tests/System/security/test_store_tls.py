"""Nodes with TLS, judged by redis-cli, curl and openssl: who is let in, who is refused and with
which line in the log, and that certificates and modes change without a restart."""

import time

import pytest

import bench
import tls
from by_hand import Cluster
from processes import CLIENT, SERVER, Command
from tls import TRUST, curl

pytestmark = [pytest.mark.needs("openssl", "curl"), pytest.mark.usefixtures("certificates")]

MEMBER = (*TRUST, "--cert", "client.pem", "--key", "client.key")


def encryption(name="server", mode="require"):
  """The settings of a node with this certificate, where everybody needs one."""
  return (f'[tls]\ncert = "{name}.pem"\nkey = "{name}.key"\nca = "authority.pem"\n'
          f'client-ca = "authority.pem"\nmode = "{mode}"\n')


@pytest.mark.needs("redis-cli")
def test_every_port_accepts_only_tls(ports):
  with Cluster(ports, encryption()) as cluster:
    cluster.join(*MEMBER)
    cluster.patient("put", "greeting", "hello", *MEMBER)
    assert cluster.patient("get", "greeting", *MEMBER) == "hello"
    cluster.cli.wait_for("this node accepts only TLS", "get", "greeting", succeeds=False)
    node = cluster.nodes[1]
    for version in ("1.2", "1.3"):
      curl(*TRUST, "--fail", f"--tlsv{version}", "--tls-max", version,
           f"https://127.0.0.1:{node.http}/livez")
    assert "This port accepts only HTTPS" in curl(f"http://127.0.0.1:{node.http}/livez")
    redis = Command("redis-cli", "-p", node.redis)
    assert redis("--tls", *TRUST, "set", "key", "value") == "OK\n"
    assert redis("--tls", *TRUST, "get", "key") == "value\n"
    assert "this port accepts only TLS" in redis.attempt("get", "key")[1]
    node.program.wait_for("supports no TLS version from 1.2 on",
                          cause=lambda: tls.come_with_old_version(node.port))


@pytest.mark.parametrize("name", ["none", "expired", "foreign"])
def test_a_native_client_with_a_wrong_certificate_is_refused(ports, name):
  own = ("--cert", f"{name}.pem", "--key", f"{name}.key") if name in tls.FAULTS else ()
  with Cluster(ports, encryption()) as cluster:
    cluster.nodes[0].program.wait_for(
      tls.FAULTS.get(name, "sent no certificate"),
      cause=lambda: cluster.cli.expect(69, "", "query", *TRUST, *own))


def test_a_certificate_has_the_right_of_its_user_at_the_port_for_nodes(ports):
  # The nodes' own name is that of a reader, too, and they must still work together.
  users = "".join(
    f'[[users]]\nname = "{name}"\ncertificate-name = "{name}"\n' for name in ("client", "server"))
  nameless = (*TRUST, "--cert", "second.pem", "--key", "second.key")
  with Cluster(ports, encryption() + 'http = "mutual"\n' + users) as cluster:
    cluster.join(*nameless)
    cluster.patient("put", "a", 1, *nameless)
    assert cluster.patient("get", "a", *MEMBER) == "1"
    for words in (("put", "a", 2), ("eviction", "allkeys-lru")):
      cluster.patient.expect(64, "only has the right to read", *words, *MEMBER)
    cluster.patient.wait_for("Set --require-login", "status", "--check", *MEMBER)


def test_a_node_with_a_wrong_certificate_is_left_out(ports):
  with Cluster(ports, encryption(), groups=0, replicas=3) as cluster:
    cli, false = cluster.cli.plus(*MEMBER), cluster.nodes[2]
    # A new group begins only when all have been reached.
    cli.wait_for("", "query")
    cli.wait_for("which is not a trusted authority here", "query", "--cacert", "stranger.pem",
                 succeeds=False)
    for name, line in tls.FAULTS.items():
      false.program.end()
      false.write(encryption(name))
      false.start()
      cluster.nodes[0].program.wait_for(f"the certificate of {false.address} {line}")
      cli.wait_for(line, "query", "--endpoints", false.address, succeeds=False)
      cli.wait_for("", "query")


def test_clients_with_tls_are_told_that_a_node_has_none(ports):
  with Cluster(ports) as cluster:
    cluster.cli.wait_for("does not use TLS", "query", *TRUST, succeeds=False)
    cluster.nodes[0].program.wait_for("the other side uses TLS, but this port does not")
    tls.openssl.attempt("s_client", "-connect", f"127.0.0.1:{cluster.nodes[1].redis}")
    cluster.nodes[1].program.wait_for("it tried to use TLS, which this port does not support")


def test_a_certificate_is_replaced_while_the_node_runs(ports):
  tls.use_certificate("server")
  with Cluster(ports, encryption("used"), groups=0) as cluster:
    node = cluster.nodes[0]
    tls.replace_certificate(node.program, node.http, "all settings stay as they are")


def test_no_write_fails_while_a_cluster_changes_over_to_tls(ports):
  with Cluster(ports, replicas=3) as cluster:
    cluster.join()
    for modes, options in ((("allow", "prefer"), ()), (("require",), MEMBER)):
      clients = bench.append(cluster.cli, "--clients", 4, *options)
      for mode in modes:
        for node in cluster.nodes:
          node.write(encryption(mode=mode))
          node.program.wait_for(
            "tls-cert is server.pem" if mode == "allow" else f"tls-mode is {mode}")
      time.sleep(2)
      clients.finish()
    cluster.cli.wait_for("this node accepts only TLS", "get", "greeting", succeeds=False)


def test_without_openssl_only_what_needs_it_fails(ports):
  tls.run_without_library(
    78, SERVER, "run", "--test", "--tls-cert", "server.pem", "--tls-key", "server.key")
  tls.run_without_library(0, SERVER, "run", "--test")
  tls.run_without_library(
    78, CLIENT, "--endpoints", f"127.0.0.1:{next(ports)}", "get", "key", "--tls")
