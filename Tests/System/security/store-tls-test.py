"""Runs small clusters of real nodes with TLS; redis-cli, curl and openssl are the judges: who is
let in, who is refused and with which line in the log, that certificates are replaced without a
restart, and that a cluster changes over to TLS while clients write.

`store-tls-test.py [PORT]` uses ports from PORT on (22800) of this machine, and the programs in
SHARDKV_BIN (.build/release)."""

import re
import shutil
import subprocess
import sys

import tls
from cluster import CLIENT, SERVER, Cluster
from processes import PATIENCE, Wrong, wait_for
from trial import read_port

TRUST = ("--cacert", "authority.pem")
MEMBER = (*TRUST, "--cert", "client.pem", "--key", "client.key")


def encryption(name: str = "server", mode: str = "require") -> str:
  """The settings of a node with this certificate, where everybody needs one."""
  return (f'[tls]\ncert = "{name}.pem"\nkey = "{name}.key"\nca = "authority.pem"\n'
          f'client-ca = "authority.pem"\nmode = "{mode}"\n')


def output(*command: str) -> str:
  """What a program of others says, on both streams."""
  return subprocess.run(
    command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    errors="replace", timeout=PATIENCE, check=False).stdout.strip()


def need(wanted: str, *command: str) -> None:
  if wanted not in (got := output(*command)):
    raise Wrong(f"'{' '.join(command)}' says '{got}', not '{wanted}'")


def clients(port: int) -> None:
  """Every port, with TLS and without."""
  with Cluster(port, encryption()) as cluster:
    cluster.join(*MEMBER)
    cluster.ask("put", "greeting", "hello", *MEMBER, seconds=60)
    if cluster.ask("get", "greeting", *MEMBER, seconds=60).stdout != "hello":
      raise Wrong("shardkv-cli does not get what it has put")
    group = cluster.nodes[1]
    secure = f"https://127.0.0.1:{cluster.http + 5}/livez"
    for version in ("1.2", "1.3"):
      need("200", "curl", "-s", *TRUST, f"--tlsv{version}", "--tls-max", version, "-o", "/dev/null",
           "-w", "%{http_code}", secure)
    if shutil.which("redis-cli"):
      redis = ("redis-cli", "-p", str(cluster.redis))
      need("OK", *redis, "--tls", *TRUST, "set", "key", "value")
      need("value", *redis, "--tls", *TRUST, "get", "key")
      need("this port accepts only TLS", *redis, "get", "key")
    need("This port accepts only HTTPS", "curl", "-s", secure.replace("https", "http"))
    cluster.expect("this node accepts only TLS", "get", "greeting")
    group.program.wait_for("supports no TLS version from 1.2 on",
                           cause=lambda: tls.come_with_old_version(group.port))


def strangers(port: int) -> None:
  """Native clients without the right certificate."""
  with Cluster(port, encryption()) as cluster:
    for name, line in (
      ("", "sent no certificate"), *((name, tls.FAULTS[name]) for name in ("expired", "foreign")),
    ):
      own = ("--cert", f"{name}.pem", "--key", f"{name}.key") if name else ()

      def come(name: str = name, own: tuple[str, ...] = own) -> None:
        if cluster.ask("query", *TRUST, *own).returncode != 69:
          raise Wrong(f"a client with the certificate '{name}' is served")

      cluster.nodes[0].program.wait_for(line, cause=come)
    cluster.expect("which is not a trusted authority here",
                   "query", *MEMBER, "--cacert", "stranger.pem")


def false_nodes(port: int) -> None:
  """A controller comes back with a certificate that is wrong; the others go on without it."""
  cluster = Cluster(port, encryption(), size=3)
  cluster.nodes = cluster.nodes[:3]
  with cluster:
    false = cluster.nodes[2]
    for name, line in tls.FAULTS.items():
      # A new group begins only when all have been reached.
      need_answer(cluster)
      false.program.end()
      false.write(encryption(name))
      false.start()
      cluster.nodes[0].program.wait_for(f"the certificate of {cluster.controllers[2]} {line}")
      cluster.expect(line, "query", *MEMBER, "--endpoints", cluster.controllers[2])
    need_answer(cluster)


def need_answer(cluster: Cluster) -> None:
  wait_for(lambda: cluster.ask("query", *MEMBER).returncode == 0, PATIENCE,
           "the controllers do not answer")


def plain_nodes(port: int) -> None:
  """Clients with TLS where there is none."""
  with Cluster(port, "") as cluster:
    cluster.expect("does not use TLS", "query", *TRUST)
    cluster.nodes[0].program.wait_for("the other side uses TLS, but this port does not")
    output("openssl", "s_client", "-connect", f"127.0.0.1:{cluster.redis}")
    cluster.nodes[1].program.wait_for("it tried to use TLS, which this port does not support")


def replacement(port: int) -> None:
  """Another certificate while it runs."""
  tls.use_certificate("server")
  with Cluster(port, encryption("used")) as cluster:
    tls.replace_certificate(cluster.nodes[0].program, cluster.http, "all settings stay as they are")


def change_over(port: int) -> None:
  """A cluster that runs without TLS gets it, node by node, and no write fails."""

  def write(seconds: int, *flags: str) -> subprocess.Popen[str]:
    return subprocess.Popen(
      [CLIENT, "bench", "--endpoints", ",".join(cluster.controllers), "--timeout", "20s", "-c", "4",
       "-z", str(seconds), "--mix", "append=100", "--verify", *flags],
      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

  def switch(mode: str) -> None:
    for node in cluster.nodes:
      node.write(encryption(mode=mode))
      node.program.wait_for(
        f"tls-mode is {mode}" if mode != "allow" else "tls-cert is server.pem")

  def need_success(bench: subprocess.Popen[str]) -> None:
    said = bench.communicate(timeout=600)[0]
    if bench.returncode or not re.search(r"^Failed *0 errors, 0 with unknown", said, re.MULTILINE):
      raise Wrong(f"clients failed while the cluster changed over, {bench.returncode}:\n{said}")

  with Cluster(port, "", size=3) as cluster:
    cluster.join()
    plain = write(14)
    switch("allow")
    switch("prefer")
    need_success(plain)
    secure = write(10, *MEMBER)
    switch("require")
    need_success(secure)
    cluster.expect("this node accepts only TLS", "get", "greeting")


def missing_library(port: int) -> None:
  """Without OpenSSL only what needs it fails."""
  tls.run_without_library(
    78, SERVER, "run", "--test", "--tls-cert", "server.pem", "--tls-key", "server.key")
  tls.run_without_library(0, SERVER, "run", "--test")
  tls.run_without_library(78, CLIENT, "--endpoints", f"127.0.0.1:{port}", "get", "key", "--tls")


if __name__ == "__main__":
  port = read_port(__doc__, 22800)
  sys.exit(tls.run_stories(
    port, clients, strangers, false_nodes, plain_nodes, replacement, change_over, missing_library))
