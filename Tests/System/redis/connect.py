"""How programs open redis-py clients, of whatever version is installed."""

import argparse
import logging
import typing

import redis
from redis.cluster import ClusterNode, RedisCluster

from resp import address

# Debian's version logs each error that it raises, too.
logging.getLogger("redis").setLevel(logging.CRITICAL + 1)

VERSION = tuple(int(part) for part in redis.__version__.split(".")[:2])


def parser(summary: str | None) -> argparse.ArgumentParser:
  """The options that all of them have."""
  result = argparse.ArgumentParser(description=summary)
  result.add_argument("addresses", nargs="+", metavar="HOST:PORT", type=address)
  result.add_argument("--cluster", action="store_true", help="the client of Redis Cluster")
  result.add_argument("--protocol", type=int, choices=(2, 3), default=2)
  result.add_argument("--password")
  result.add_argument("--timeout", type=float, default=5, help="seconds for one answer")
  return result


def speaks(protocol: int) -> bool:
  """Whether this redis-py can be told to speak this version of the protocol."""
  return protocol == 2 or VERSION >= (5, 0)


def connect(options: argparse.Namespace, number: int = 0) -> typing.Any:
  """A client; one of a single server takes the address of that number."""
  settings = {
    "password": options.password,
    "socket_timeout": options.timeout,
    "socket_connect_timeout": options.timeout,
  }
  if VERSION >= (5, 0):
    settings["protocol"] = options.protocol
  if options.cluster:
    nodes = [ClusterNode(host, port) for host, port in options.addresses]
    return RedisCluster(startup_nodes=nodes, **settings)
  host, port = options.addresses[number % len(options.addresses)]
  return redis.Redis(host=host, port=port, **settings)


def home(client: typing.Any, key: str) -> typing.Any:
  """A client of the one server that has a key."""
  if not isinstance(client, RedisCluster):
    return client
  return client.get_redis_connection(client.get_node_from_key(key))


def servers(client: typing.Any) -> list[typing.Any]:
  """A client of each server that has keys of its own."""
  if not isinstance(client, RedisCluster):
    return [client]
  return [client.get_redis_connection(node) for node in client.get_primaries()]
