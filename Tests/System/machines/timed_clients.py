"""The clients of test_latency.py: `timed_clients.py PROTOCOL HOST:PORT SECONDS` prints the median
milliseconds of each kind of request as JSON. Each answer is checked."""

import concurrent.futures
import json
import random
import statistics
import sys
import time

import resp
from gateway import text
from processes import PATIENCE
from rpc import Client

VALUE = b"v" * 256
KEYS = 64


def any_key():
  return f"key:{random.randrange(KEYS)}"


class RedisClient:
  """With `waits`, each write is followed by WAIT for one replica, in the same pipeline."""

  def __init__(self, address, waits):
    self.connection, self.worker = (resp.Connection(address, PATIENCE) for _ in range(2))
    self.wait = [("WAIT", 1, 0)] if waits else []

  def ask(self, *commands):
    """The reply to the last of these writes."""
    return self.connection.ask_all([*commands, *self.wait])[len(commands) - 1].content

  def read(self):
    assert self.connection.ask("GET", any_key()).content == VALUE

  def write(self, key=None):
    assert self.ask(("SET", key or any_key(), VALUE)) == b"OK"

  def transaction(self):
    assert len(self.ask(("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",))) == 2

  def script(self):
    assert self.ask(("EVAL", "return redis.call('INCR', KEYS[1])", 1, f"count:{any_key()}")) > 0

  def hand_over(self):
    self.worker.send(resp.request("BRPOP", "jobs", 0))
    time.sleep(0.02 + random.random() / 100)
    begin = time.monotonic()
    self.connection.send(resp.request("LPUSH", "jobs", VALUE))
    job = self.worker.receive(begin + PATIENCE)
    seconds = time.monotonic() - begin
    assert job[0].content[1].content == VALUE
    assert self.connection.receive(begin + PATIENCE)[0].content == 1
    return seconds


class EtcdClient:
  script = None

  def __init__(self, address):
    self.client, self.watch = Client(address), None

  def read(self):
    assert self.client.get(any_key()) == VALUE.decode()

  def write(self, key=None):
    assert self.client.put(key or any_key(), VALUE) > 0

  def transaction(self):
    exists = {"key": text(any_key()), "target": "VERSION", "result": "GREATER", "version": 0}
    puts = [{"request_put": {"key": text(key), "value": text(1)}} for key in "ab"]
    assert self.client("kv/txn", compare=[exists], success=puts)["succeeded"]

  def hand_over(self):
    self.watch = self.watch or self.client.watch(key=text("jobs"))
    time.sleep(0.02 + random.random() / 100)
    put = self.client.channel.unary_unary(*self.client.method("kv/put"))
    begin = time.monotonic()
    answer = put.future({"key": text("jobs"), "value": text(VALUE)})
    assert len(self.watch.next()["events"]) == 1
    seconds = time.monotonic() - begin
    answer.result()
    return seconds


def times(request, seconds):
  """A request that prepares something returns its own time."""
  found, end = [], time.monotonic() + seconds
  while len(found) < 3 or time.monotonic() < end:
    begin = time.monotonic()
    found.append(request() or time.monotonic() - begin)
    # Otherwise clients would fall into step with each other, and with the timers of servers.
    time.sleep(random.random() / 500)
  return found


def main(protocol, address, seconds):
  clients = [EtcdClient(address) if protocol == "etcd"
             else RedisClient(address, protocol == "redis-wait") for _ in range(8)]
  first, medians = clients[0], {}
  for number in range(KEYS):
    first.write(f"key:{number}")
  rows = {
    "A read": [first.read], "A read, 8 clients": [one.read for one in clients],
    "A write": [first.write], "A write, 8 clients": [one.write for one in clients],
    "A transaction with two writes": [first.transaction], "A script that writes": [first.script],
    "Scripts, 8 clients": [one.script for one in clients],
    "From a write to a waiting worker": [first.hand_over]}
  with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
    for name, requests in rows.items():
      if all(requests):
        found = pool.map(times, requests, [seconds] * len(requests))
        medians[name] = 1000 * statistics.median(one for part in found for one in part)
  if protocol == "etcd":
    first.watch.close()
  print(json.dumps(medians))


if __name__ == "__main__":
  main(sys.argv[1], resp.address(sys.argv[2]), float(sys.argv[3]))
