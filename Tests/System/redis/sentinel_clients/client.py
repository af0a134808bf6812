"""client.py LIBRARY write|listen NAME PORT...: see test_sentinel_libraries.py."""

import asyncio
import importlib
import sys
import time

# Each function imports its own library, since an import takes longer than the rest of the test.
library, role, name, *ports = sys.argv[1:]
sentinels = [("127.0.0.1", int(port)) for port in ports]


def blocking():
  sentinel = importlib.import_module(f"{library}.sentinel").Sentinel(
    sentinels, socket_timeout=2, **({"retry": None} if library == "redis" else {}),
    sentinel_kwargs={"socket_timeout": 1, "retry": None})
  master, replica = sentinel.master_for(name), sentinel.slave_for(name)
  while True:
    try:
      if role == "write":
        replica.get("count")
        master.publish(channel, count := master.incr("count"))
        print(count, flush=True)
      else:
        with master.pubsub(ignore_subscribe_messages=True) as subscriber:
          subscriber.subscribe(channel)
          subscriber.get_message(timeout=2)
          while message := subscriber.get_message(timeout=2):
            print(int(message["data"]), flush=True)
    except Exception as error:
      print(repr(error), file=sys.stderr)
    time.sleep(0.2)


async def repeat(work):
  while True:
    try:
      await work()
    except Exception as error:
      print(repr(error), file=sys.stderr)
    await asyncio.sleep(0.2)


async def write(master):
  await master.get("count")
  count = await master.incr("count")
  await master.publish(channel, count)
  print(count, flush=True)


async def with_asyncio():
  import redis.asyncio.sentinel

  master = redis.asyncio.sentinel.Sentinel(
    sentinels, socket_timeout=2, retry=None, sentinel_kwargs={"socket_timeout": 1, "retry": None}
  ).master_for(name)

  async def listen():
    async with master.pubsub(ignore_subscribe_messages=True) as subscriber:
      await subscriber.subscribe(channel)
      await subscriber.get_message(timeout=2)
      while message := await subscriber.get_message(timeout=2):
        print(int(message["data"]), flush=True)

  await repeat(listen if role == "listen" else lambda: write(master))


async def with_coredis():
  import coredis

  async def work():
    timeouts = {"stream_timeout": 2, "connect_timeout": 2}
    sentinel = coredis.Sentinel(
      [coredis.connection.TCPLocation(*one) for one in sentinels], **timeouts,
      sentinel_kwargs=dict(timeouts), retry_policy=coredis.retry.NoRetryPolicy())
    async with sentinel, sentinel.primary_for(name) as master:
      while role == "write":
        await write(master)
        await asyncio.sleep(0.2)
      async with master.pubsub(channels=[channel], ignore_subscribe_messages=True) as subscriber:
        while True:
          message = await asyncio.wait_for(anext(subscriber), 2)
          print(int(message["data"]), flush=True)

  await repeat(work)


channel = library
if library in ("asyncio", "coredis"):
  asyncio.run(with_asyncio() if library == "asyncio" else with_coredis())
else:
  blocking()
