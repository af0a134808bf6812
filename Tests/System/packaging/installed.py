"""Machines that get the package, on hosts with root folders above this machine's, and clients that
write to them. Use them inside `isolated`."""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
import time

from client import Answered, Client, Lost, Refused
from ledger import Appends, token
from load import Load
from pages import blocks
from processes import PATIENCE, Command, wait_for

SYSTEMCTL = pathlib.Path(__file__).with_name("systemctl.sh")
GUIDE = "docs/guides/deploying.md"
UPGRADE, RESTART, CONFIRM = blocks("docs/guides/upgrading.md", heading="Steps")
LOGIN = "SHARDKV_PASSWORD_FILE=/etc/shardkv/node-password"
# After so long without an answer a client goes on to the next machine.
CLIENT_SECONDS = 1


def make_machine(host, package):
  """Returns a shell of its root, who has the package and no Swift. The logs of its units are
  beside the host's folder, so they outlast a test that fails."""
  Command("bash", "-euc")(f"""mount -t tmpfs tmpfs {host.folder}; cd {host.folder}
    mkdir above merged root
    mount -t overlay overlay root -o lowerdir=/,upperdir=above,workdir=merged
    for name in proc dev; do mount --rbind /$name root/$name; done
    for name in run tmp; do mount -t tmpfs tmpfs root/$name; done
    # Indexing all manual pages would take several times as long as the installation.
    rm -f root/var/lib/man-db/auto-update
    mkdir $PWD.logs root/var/log/units
    mount --bind $PWD.logs root/var/log/units""")
  root = host.folder / "root"
  name = re.search(r"shardkv_\S*\.deb", blocks(GUIDE, heading="Install and start")[0])[0]
  shutil.copy(package, root / "tmp" / name)
  shutil.copy(SYSTEMCTL, root / "usr/local/bin/systemctl")
  return host.command.plus(
    shutil.which("chroot"), root, "env", "-iC", "/tmp", "HOME=/", "DEBIAN_FRONTEND=noninteractive",
    "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-euc")


def use_disk(host):
  """Moves the empty data folder, which the package has made, from memory to the test's folder."""
  inside, outside = host.folder / "root/var/lib/shardkv", host.folder.with_suffix(".data")
  Command("cp")("-a", inside, outside)
  Command("mount")("--bind", outside, inside)


def log_of(host, unit="shardkv"):
  return (host.folder.with_suffix(".logs") / f"{unit}.log").read_text(errors="replace")


class Writer:
  """Appends to one key for each hash tag in turn. It stays with a key until a write succeeds, so a
  pause of any group is a pause of this client."""

  def __init__(self, name, tags, client):
    self.client, self.numbers = client, itertools.count()
    self.keys = [Appends(f"{{{tag}}}{name}") for tag in tags]
    # Of the acknowledgements.
    self.times = []

  def write(self):
    key, number = self.keys[len(self.times) % len(self.keys)], next(self.numbers)
    key.sent(number)
    try:
      self.client.ask("APPEND", key.name, token(number))
    except Refused:
      key.refused(number)
    except (Lost, Answered):
      pass
    else:
      key.acknowledged(number)
      self.times.append(time.monotonic())


def longest_pause(writers, begin):
  """The longest time since that moment in which none of them has had a write acknowledged."""
  times = sorted(moment for writer in writers for moment in writer.times if moment > begin)
  return max(end - start for start, end in itertools.pairwise([begin, *times]))


class Writers(Load):
  """A Redis client for each of the addresses, which begins there and knows the others, too."""

  def __init__(self, tags, addresses, password):
    self.password = password
    self.writers = [Writer(number, tags, Client(addresses, CLIENT_SECONDS, password))
                    for number in range(len(addresses))]
    for number, writer in enumerate(self.writers):
      writer.client.target = number
    super().__init__(*(writer.write for writer in self.writers), pause=0.05)

  def add(self, address):
    for writer in self.writers:
      writer.client.addresses.append(address)

  def await_writes(self):
    """Until each client has written to each of its keys again."""
    goals = {writer: len(writer.times) + len(writer.keys) + 1 for writer in self.writers}
    wait_for(lambda: self.failures or all(len(one.times) >= goal for one, goal in goals.items()),
             PATIENCE, "the writes do not go on")
    assert not self.failures

  @contextlib.contextmanager
  def event(self, name):
    begin = time.monotonic()
    yield
    self.report(name, begin)

  def report(self, event, begin):
    """Prints what the clients have noticed since that moment."""
    seconds = time.monotonic() - begin
    self.await_writes()
    worst = max(longest_pause([writer], begin) for writer in self.writers)
    note(f"{event}: {seconds:.1f} s; longest pause of all clients "
         f"{longest_pause(self.writers, begin):.2f} s, of one {worst:.2f} s")

  def verify(self, addresses):
    """After the end of the writes: each of these has all that was acknowledged, once, in order."""
    keys = [key for writer in self.writers for key in writer.keys]
    for address in addresses:
      reader = Client([address], PATIENCE, self.password)
      faults = [fault.text for key in keys
                for fault in key.judge(reader.read("GET", key.name, seconds=PATIENCE))]
      assert not faults, f"{address}: {faults}"
    note(f"{sum(len(key.acks) for key in keys)} writes were acknowledged and none is lost; "
         f"{sum(len(key.unknown) for key in keys)} got no clear answer")


def note(text):
  print(f"{time.strftime('%T')} {text} (load {os.getloadavg()[0]:.1f})")
