"""A worker of test_jobs.py: takes jobs and does them until it gets "stop" with its round's number.
Each thing that it does is a line of its output, with the moment.

    job_worker.py KIND TAG NAME ROUND CLAIM HOST:PORT...

With XREADGROUP, a job that was delivered to another worker CLAIM milliseconds ago is claimed.
"""

import abc
import contextlib
import random
import sys
import time
import typing

from client import Answered, Client, Lost, Refused
from processes import Wrong
from resp import Address, Reply, address

ATTEMPTS, PAUSE = 1_200, 0.05
REQUEST_SECONDS = 20.0
# "Without a limit", in seconds that poll() accepts.
ENDLESS = 1_000_000.0
GROUP = "workers"
LOOK_SECONDS = 1.0


class Unanswered(Exception):
  """Nobody knows whether a request was carried out."""


class Asker(Client):
  """Repeats what was certainly not done."""

  def __init__(self, servers: list[Address], seed: object) -> None:
    super().__init__(random.Random(str(seed)).sample(servers, len(servers)), 5)

  def ask(self, *arguments: object, seconds: float | None = REQUEST_SECONDS) -> typing.Any:
    """The answer, unless it is an error that no client of these queues may get: Wrong."""
    for attempt in range(ATTEMPTS):
      # The first redirection is followed at once.
      time.sleep(PAUSE if attempt > 1 else 0)
      try:
        return super().ask(*arguments, seconds=seconds)
      except Refused:
        continue
      except Lost as problem:
        raise Unanswered(str(problem)) from None
      except Answered as problem:
        kind = Unanswered if str(problem).startswith("ERR outcome unknown") else Wrong
        raise kind(str(problem)) from None
    raise Wrong(f"{arguments[0]} is refused for a minute")

  def repeat(self, *arguments: object) -> typing.Any:
    """The answer to a request that may be carried out twice."""
    while True:
      with contextlib.suppress(Unanswered):
        return self.ask(*arguments)


class Job(typing.NamedTuple):
  identity: bytes
  text: str


class Queue(abc.ABC):
  """How a worker uses a queue; the names of all keys have the queue's hash tag."""

  def __init__(self, client: Asker, tag: str, name: str, claim: str) -> None:
    self.client, self.key, self.name, self.claim = client, f"{{{tag}}}jobs", name, claim
    self.own = f"{{{tag}}}{name}"

  @abc.abstractmethod
  def take(self) -> Job:
    """The next job; waits for it without a limit."""

  def left(self) -> list[Job]:
    """Jobs that this worker has to do though it got no answer with them."""
    return []

  @abc.abstractmethod
  def remove(self, job: Job) -> None:
    """Makes sure that a job that is done is not given to anybody again."""


class Popped(Queue):
  def take(self) -> Job:
    _, element = self.client.ask("BLPOP", self.key, 0, seconds=ENDLESS)
    return Job(element.content, element.content.decode())

  def remove(self, job: Job) -> None:
    """BLPOP has done that."""


class Moved(Queue):
  """The list of a worker is also that of its successor."""

  def take(self) -> Job:
    element = self.client.ask("BLMOVE", self.key, self.own, "LEFT", "RIGHT", 0, seconds=ENDLESS)
    return Job(element, element.decode())

  def left(self) -> list[Job]:
    elements = self.client.repeat("LRANGE", self.own, 0, -1)
    return [Job(element.content, element.content.decode()) for element in elements]

  def remove(self, job: Job) -> None:
    self.client.repeat("LREM", self.own, 1, job.identity)


class Acknowledged(Queue):
  def take(self) -> Job:
    found = self.client.ask("XREADGROUP", "GROUP", GROUP, self.name, "COUNT", 1, "BLOCK", 0,
                            "STREAMS", self.key, ">", seconds=ENDLESS)
    return self.jobs(found[0].content[1])[0]

  def left(self) -> list[Job]:
    # What it claims is then among its own, even if this answer does not arrive.
    self.client.repeat("XAUTOCLAIM", self.key, GROUP, self.name, self.claim, 0, "JUSTID")
    own = self.client.repeat("XREADGROUP", "GROUP", GROUP, self.name, "STREAMS", self.key, 0)
    return self.jobs(own[0].content[1])

  def remove(self, job: Job) -> None:
    self.client.repeat("XACK", self.key, GROUP, job.identity)

  def jobs(self, entries: Reply) -> list[Job]:
    pairs = [entry.content for entry in entries.content]
    return [Job(name.content, fields.content[1].content.decode()) for name, fields in pairs]


KINDS: dict[str, type[Queue]] = {
  "BLMOVE": Moved, "XREADGROUP": Acknowledged, "BLPOP": Popped,
}


def say(event: str, text: str = "") -> None:
  # One write, which is complete even if the worker is killed at once.
  sys.stdout.write(f"{time.monotonic()} {event} {text}\n")
  sys.stdout.flush()


class Worker:
  def __init__(self, queue: Queue, stop: str) -> None:
    self.queue, self.stop, self.is_stopped = queue, stop, False

  def do(self, job: Job, event: str) -> None:
    word, argument = job.text.split()
    if word == "stop":
      self.queue.remove(job)
      self.is_stopped |= argument == self.stop
      return
    say(event, word)
    # It can be killed before and after the moment that counts.
    time.sleep(int(argument) / 2_000)
    say("did", word)
    time.sleep(int(argument) / 2_000)
    self.queue.remove(job)
    say("removed", word)

  def run(self) -> None:
    look = 0.0
    while not self.is_stopped:
      if time.monotonic() >= look:
        for job in self.queue.left():
          self.do(job, "found")
        look = time.monotonic() + LOOK_SECONDS
        continue
      say("waits")
      try:
        job = self.queue.take()
      except Unanswered as problem:
        say("broken", str(problem))
        look = 0
        continue
      self.do(job, "took")


def main() -> None:
  kind, tag, name, stop, claim, *servers = sys.argv[1:]
  client = Asker([address(server) for server in servers], name)
  try:
    Worker(KINDS[kind](client, tag, name, claim), stop).run()
  except Wrong as problem:
    say("refused", str(problem))


if __name__ == "__main__":
  main()
