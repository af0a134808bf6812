"""The replicas of a machine share its ports, and look like one server there."""

import os
import re
import shutil
import signal
import time
import urllib.error
import urllib.request

import pytest
import redis

from processes import PATIENCE, SERVER, wait_for

GROUPS = 4


class Machine:
  def __init__(self, base):
    self.base = base
    self.process = SERVER.start(
      "start", "--data=data", f"--listen=127.0.0.1:{base}", f"--groups={GROUPS}",
      f"--cores={2 * GROUPS}", "--memory-max=2GiB", f"--redis-listen=127.0.0.1:{base + 399}",
      log="machine.log")
    wait_for(lambda: self.log().count("accepts the machine's clients") == GROUPS, PATIENCE,
             self.log)
    wait_for(lambda: self.get("/readyz")[0] == 200, PATIENCE, self.log)

  def log(self):
    with open("machine.log") as file:
      return file.read()

  def client(self):
    return redis.Redis(port=self.base + 399, single_connection_client=True, retry=None,
                       socket_timeout=PATIENCE)

  def get(self, path, offset=100, **fields):
    request = urllib.request.Request(f"http://127.0.0.1:{self.base + offset}{path}", headers=fields)
    try:
      with urllib.request.urlopen(request, timeout=PATIENCE) as response:
        return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
      return error.code, error.read().decode()


@pytest.fixture
def machine(folder, ports):
  return Machine(ports.block())


def test_the_replicas_look_like_one_server(machine):
  clients = [machine.client() for _ in range(40)]
  assert len({client.info("server")["process_id"] for client in clients}) > 1
  ids = {client.client_id() for client in clients}
  for client in clients:
    assert {int(row["id"]) for row in client.client_list()} == ids
    assert client.info("clients")["connected_clients"] == len(clients)
  infos = [client.info() for client in clients]
  assert len({info["run_id"] for info in infos}) == 1
  assert {(info["tcp_port"], info["maxclients"]) for info in infos} == {
    (machine.base + 399, GROUPS * 10_000)}
  assert {row["laddr"] for row in clients[0].client_list()} == {f"127.0.0.1:{machine.base + 399}"}
  assert machine.get("/health")[0] == 200

  for accepted in ("text/plain", "application/openmetrics-text"):
    lines = machine.get("/metrics", Accept=accepted)[1].splitlines()
    names = [line.rpartition(" ")[0] for line in lines]
    assert len(set(names)) == len(names) and ("# EOF" in lines) == (lines[-1] == "# EOF")
    processes = [line for line in lines if line.startswith("process_cpu_seconds_total")]
    assert sorted(re.findall(r'group="(\d+)"', str(processes))) == list("01234")
  assert set(re.findall(r'\{group="(\d+)"', machine.get("/metrics", 111)[1])) == {"1"}
  size = re.search(r"(?m)^shardkv_disk_size_bytes\S* (\S+)", machine.get("/metrics", 111)[1])[1]
  assert float(size) == pytest.approx(shutil.disk_usage("data").total / GROUPS)

  assert machine.get("/readyz?verbose")[1].count("[+]group") == GROUPS
  started = machine.log().rpartition("group 2: shardkv-server")[2]
  folder = next(f"data/{name}" for name in os.listdir("data") if "group-2" in name)
  os.rename(folder, "gone")
  os.kill(int(started.split("process ")[1].split()[0]), signal.SIGKILL)
  machine_line = "the replica of group 2: it does not answer\n"
  wait_for(lambda: "its folder or its settings are wrong" in machine.log(), PATIENCE, machine.log)
  for _ in range(8):
    assert machine.get("/readyz") == (503, machine_line)
    assert machine.get("/health")[0] == 503
  assert machine.get("/livez")[0] == machine.get("/readyz", 111)[0] == 200

  os.rename("gone", folder)
  begun = time.monotonic()
  wait_for(lambda: machine.get("/readyz")[0] == 200, PATIENCE, machine.log)
  for client in [machine.client() for _ in range(12)]:
    assert client.info("server")["uptime_in_seconds"] <= time.monotonic() - begun + 1


def test_a_replica_that_hangs_is_started_again(machine):
  started = machine.log().rpartition("group 2: shardkv-server")[2]
  os.kill(int(started.split("process ")[1].split()[0]), signal.SIGSTOP)
  wait_for(lambda: machine.log().count("accepts the machine's clients") > GROUPS, 30 + PATIENCE,
           machine.log)
  assert re.findall(r"replica of (.*) has hung", machine.log()) == ["group 2"]
  assert all(machine.client().ping() for _ in range(20))
