"""redis-py finds a master and its replicas through sentinels, and survives a change of the master.

sentinel_clients.py HOST:PORT,HOST:PORT,HOST:PORT NAME [--wait-for-switch]

With --wait-for-switch it writes a counter until the master has changed: kill the master when the
program says so. Exit code 0 if all went well.
"""

import argparse
import asyncio
import sys
import threading
import time

import redis
import redis.asyncio.sentinel
import redis.sentinel

Address = tuple[str, int]

RETRY_DELAY = 0.1
# How long writes may fail, and how long the program waits for a new master.
LONGEST_FAILURE = 60.0
LONGEST_WAIT = 180.0


class Failure(Exception):
  """What is wrong, for the person who runs this program."""


def text(address: Address) -> str:
  return f"{address[0]}:{address[1]}"


def check_sync(sentinels: list[Address], name: str) -> None:
  """Everything once with the ordinary client."""
  sentinel = redis.sentinel.Sentinel(sentinels, socket_timeout=2)
  master = sentinel.discover_master(name)
  replicas = sentinel.discover_slaves(name)
  print(f"sync: master {text(master)}, replicas {' '.join(map(text, replicas)) or 'none'}")
  if master in replicas:
    raise Failure("the master is also in the list of replicas")
  value = f"sync {time.time()}".encode()
  writer = sentinel.master_for(name)
  writer.set("sentinel_clients", value)
  if writer.get("sentinel_clients") != value:
    raise Failure("the master does not return what was written")
  reader = sentinel.slave_for(name)
  deadline = time.monotonic() + 5
  while reader.get("sentinel_clients") != value:
    if time.monotonic() > deadline:
      raise Failure("a replica has not got the value after 5 s")
    time.sleep(0.01)
  try:
    sentinel.discover_master(name + "-unknown")
  except redis.sentinel.MasterNotFoundError:
    return
  raise Failure("a master was found for an unknown name")


async def check_asyncio(sentinels: list[Address], name: str) -> None:
  """The same with the asyncio client."""
  sentinel = redis.asyncio.sentinel.Sentinel(sentinels, socket_timeout=2)
  master = await sentinel.discover_master(name)
  replicas = await sentinel.discover_slaves(name)
  print(f"asyncio: master {text(master)}, replicas {' '.join(map(text, replicas)) or 'none'}")
  value = f"asyncio {time.time()}".encode()
  writer = sentinel.master_for(name)
  await writer.set("sentinel_clients", value)
  if await writer.get("sentinel_clients") != value:
    raise Failure("the master does not return what was written")
  reader = sentinel.slave_for(name)
  deadline = time.monotonic() + 5
  while await reader.get("sentinel_clients") != value:
    if time.monotonic() > deadline:
      raise Failure("a replica has not got the value after 5 s")
    await asyncio.sleep(0.01)
  await writer.aclose()
  await reader.aclose()
  for client in sentinel.sentinels:
    await client.aclose()


class Listener(threading.Thread):
  """Collects the +switch-master messages of one sentinel."""

  def __init__(self, address: Address) -> None:
    super().__init__(daemon=True)
    self.address = address
    self.messages: list[str] = []
    self.subscription = redis.Redis(*address, socket_connect_timeout=2).pubsub()
    self.subscription.subscribe("+switch-master")
    if self.subscription.get_message(timeout=2) is None:
      raise Failure(f"{text(address)} does not answer SUBSCRIBE")

  def run(self) -> None:
    try:
      for message in self.subscription.listen():
        if message["type"] == "message":
          self.messages.append(message["data"].decode())
    except redis.RedisError:
      return  # This sentinel has stopped.

  def told_of(self, name: str, master: Address) -> bool:
    """Whether a message `NAME OLDHOST OLDPORT HOST PORT` has named this master."""
    words = [message.split(" ") for message in self.messages]
    return any(w[0] == name and w[3:] == [master[0], str(master[1])] for w in words)


def listen(sentinels: list[Address]) -> list[Listener]:
  listeners = []
  for address in sentinels:
    try:
      listeners.append(Listener(address))
    except redis.RedisError as error:
      print(f"sentinel {text(address)} is not reachable: {error}")
  for listener in listeners:
    listener.start()
  return listeners


def new_master(sentinel: redis.sentinel.Sentinel, name: str, old: Address) -> Address | None:
  """The master if it is another one than before and takes writes."""
  try:
    master: Address = sentinel.discover_master(name)
    if master == old:
      return None
    client = sentinel.master_for(name)
    client.set("sentinel_clients", "new master")
    client.close()
  except redis.RedisError:
    return None
  return master


def wait_for_switch(sentinels: list[Address], name: str) -> None:
  """Writes a counter until there is a new master and its message has come."""
  sentinel = redis.sentinel.Sentinel(sentinels, socket_timeout=2)
  first: Address = sentinel.discover_master(name)
  listeners = listen(sentinels)
  client = sentinel.master_for(name)
  client.set("sentinel_clients:count", 0)
  print(f"master {text(first)}: kill it now", flush=True)
  begin = success = time.monotonic()
  count = 0
  longest = 0.0
  errors: dict[str, int] = {}
  master: Address | None = None
  while True:
    try:
      client.set("sentinel_clients:count", count + 1)
      count += 1
      longest = max(longest, time.monotonic() - success)
      success = time.monotonic()
    except redis.RedisError as error:
      kind = f"{type(error).__name__}: {error}"[:90]
      errors[kind] = errors.get(kind, 0) + 1
      if time.monotonic() - success > LONGEST_FAILURE:
        raise Failure(f"no write succeeded for {LONGEST_FAILURE:.0f} s: {kind}") from error
      time.sleep(RETRY_DELAY)
      continue
    master = master or new_master(sentinel, name, first)
    if master is not None:
      seen = [text(one.address) for one in listeners if one.told_of(name, master)]
      if seen:
        break
    if time.monotonic() - begin > LONGEST_WAIT:
      messages = [message for one in listeners for message in one.messages]
      raise Failure(f"after {LONGEST_WAIT:.0f} s: new master {master}, messages {messages}")
    time.sleep(0.02)
  print(f"master {text(master)}; +switch-master came from {' '.join(seen)}")
  for kind, number in errors.items():
    print(f"{number} x {kind}")
  print(f"no write succeeded for {longest:.2f} s; {count} writes")
  value = client.get("sentinel_clients:count")
  if value != str(count).encode():
    raise Failure(f"the counter is {value!r} instead of {count}")


def main() -> int:
  parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
  parser.add_argument("sentinels", help="HOST:PORT,HOST:PORT,...")
  parser.add_argument("name", help="the master's name")
  parser.add_argument("--wait-for-switch", action="store_true", help="until the master changes")
  options = parser.parse_args()
  pairs = [one.rpartition(":") for one in options.sentinels.split(",")]
  sentinels = [(host, int(port)) for host, _, port in pairs]
  try:
    check_sync(sentinels, options.name)
    asyncio.run(check_asyncio(sentinels, options.name))
    if options.wait_for_switch:
      wait_for_switch(sentinels, options.name)
  except (Failure, redis.RedisError) as error:
    print(f"failed: {type(error).__name__}: {error}")
    return 1
  print("ok")
  return 0


if __name__ == "__main__":
  sys.exit(main())
