"""`rust_locker.py URL FILE` takes the lock `job` again and again, and notes that in the file, until
FILE.end exists. The module is Rust's crate etcd-client."""

import asyncio
import os
import sys

import etcd_client


async def main(url: str, path: str) -> None:
  client, file = etcd_client.Client([url]), os.open(path, os.O_WRONLY | os.O_APPEND)
  # The module ends its runtime with its last connection.
  async with client.connect():
    while not os.path.exists(f"{path}.end"):
      try:
        async with client.with_lock(etcd_client.EtcdLockOption(lock_name=b"job", ttl=30)):
          os.write(file, b"rust-lock\n")
          await asyncio.sleep(0.01)
          os.write(file, b"rust-lock\n")
      except etcd_client.ClientError as error:
        print(error)


if __name__ == "__main__":
  asyncio.run(main(*sys.argv[1:]))
