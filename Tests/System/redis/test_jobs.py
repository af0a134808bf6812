"""Queues of jobs while workers and leaders are killed and the queues move: no job may be lost.

Workers take numbered jobs with BLMOVE into a list of their own, with XREADGROUP, or with BLPOP, and
wait without a time limit. In each round, workers are killed during a job and during a wait, leaders
are killed and restarted, and the queues move to the other group and back.

No job may be done again after its worker has removed or acknowledged it, no dead worker may get
one, and no worker may wait while its queue has jobs. As with Redis, BLPOP loses a job if the worker
dies, or if its connection breaks while the answer is under way. A push with an unknown outcome is
not repeated, so that job may or may not exist.
"""

import concurrent.futures
import contextlib
import itertools
import os
import random
import subprocess
import sys
import threading
import time

import pytest

from job_notes import ANSWER_SECONDS, NOTICE_SECONDS, Notes
from job_worker import GROUP, KINDS, Asker, Unanswered
from resp import address
from store import Store, tag_in

# The first ones belong to the same group.
SHARDS = 8
WORKERS = 3
JOB_MILLISECONDS = 2
LONG_MILLISECONDS = 400
# No living worker needs so long for a job, though its group may lose its leader in the meantime.
CLAIM_MILLISECONDS = 15_000
# How long jobs may stay in a queue while all of its workers wait, and a worker after its "stop".
IDLE_SECONDS = 15.0
MOVE_SECONDS = 60.0
PROGRAM = os.path.join(os.path.dirname(os.path.abspath(__file__)), "job_worker.py")


class Worker:
  """A process, and the thread that notes what it says."""

  def __init__(self, name: str, arguments: list[str], notes: Notes) -> None:
    self.name, self.notes = name, notes
    self.process = subprocess.Popen(
      [sys.executable, PROGRAM, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
      text=True)
    self.reader = threading.Thread(target=self.read, daemon=True)
    self.reader.start()

  def read(self) -> None:
    for line in self.process.stdout or []:
      self.notes.hear(self.name, line)

  def kill(self) -> None:
    self.process.kill()
    self.process.wait()
    self.reader.join()
    self.notes.died(self.name)


class Queue:
  """One queue with its producer and its workers."""

  def __init__(self, store: Store, kind: str, shard: int) -> None:
    self.store, self.kind, self.shard = store, kind, shard
    self.tag = tag_in(shard, SHARDS)
    self.key = f"{{{self.tag}}}jobs"
    self.notes = Notes()
    self.client = Asker([address(text) for text in store.redis()], kind)
    self.workers: dict[int, Worker] = {}
    self.numbers, self.chance = itertools.count(), random.Random(kind)
    if kind == "XREADGROUP":
      self.client.ask("XGROUP", "CREATE", self.key, GROUP, 0, "MKSTREAM")

  def employ(self, stop: int, count: int = WORKERS, claim: int = CLAIM_MILLISECONDS) -> None:
    """Fills the places of workers that have ended."""
    for place in range(count):
      if place not in self.workers:
        name = f"worker{place}.{next(self.numbers)}"
        # A successor has the name, and so the list, of the one before; consumers have their own.
        known_as = name if self.kind == "XREADGROUP" else f"worker{place}"
        arguments = [self.kind, self.tag, known_as, str(stop), str(claim),
                     *self.store.redis()]
        self.workers[place] = Worker(name, arguments, self.notes)

  def employ_heirs(self, stop: int) -> None:
    """Workers that take over all that dead ones have left."""
    if self.kind == "XREADGROUP":
      # Alone, it can claim everything at once.
      self.employ(stop, 1, 0)
    else:
      self.employ(stop)

  def push(self, milliseconds: int = JOB_MILLISECONDS) -> int:
    """Pushes a job once; gives its number."""
    job = self.notes.push()
    with contextlib.suppress(Unanswered):
      self.client.ask(*self.command(f"{job.number} {milliseconds}"))
      self.notes.pushed(job)
    return job.number

  def command(self, text: str) -> list[str]:
    """What puts something into the queue."""
    if self.kind == "XREADGROUP":
      return ["XADD", self.key, "*", "job", text]
    return ["RPUSH", self.key, text]

  def push_many(self, count: int) -> None:
    for _ in range(count):
      self.push()

  def length(self) -> int:
    """Jobs that were not given to anybody."""
    if self.kind != "XREADGROUP":
      return self.client.repeat("LLEN", self.key)
    group = self.client.repeat("XINFO", "GROUPS", self.key)[0].content
    return group[[field.content for field in group].index(b"lag") + 1].content

  def kill_in_job(self) -> None:
    number = str(self.push(LONG_MILLISECONDS))

    def owner() -> Worker | None:
      for worker in self.workers.values():
        if self.notes.last.get(worker.name) in (("took", number), ("found", number)):
          return worker
      return None

    with self.notes.change:
      self.notes.change.wait_for(owner, IDLE_SECONDS)
      worker = owner()
    if worker:
      time.sleep(self.chance.random() * LONG_MILLISECONDS / 1000)
      self.kill(worker)
    else:
      self.notes.problems.append(f"no worker has got job {number} after {IDLE_SECONDS:.0f} s")

  def kill(self, worker: Worker) -> None:
    worker.kill()
    for place, other in list(self.workers.items()):
      if other is worker:
        del self.workers[place]

  def waiting(self) -> int:
    """How many workers wait."""
    return sum(self.notes.last.get(worker.name, ("",))[0] == "waits"
               for worker in self.workers.values())

  def do_all_wait(self) -> bool:
    return self.waiting() == len(self.workers)

  def rest(self) -> None:
    """Waits until the queue is empty and all workers wait."""
    end = time.monotonic() + IDLE_SECONDS
    while True:
      with self.notes.change:
        self.notes.change.wait_for(self.do_all_wait, IDLE_SECONDS)
      if (length := self.length()) == 0 and self.do_all_wait():
        self.notes.emptied()
        return
      if time.monotonic() > end:
        self.notes.problems.append(
          f"{length} jobs stay in the queue, while {self.waiting()} of {len(self.workers)} workers "
          "wait")
        self.dismiss()
        return
      time.sleep(0.05)

  def dismiss(self) -> None:
    for worker in list(self.workers.values()):
      self.kill(worker)

  def stop(self, number: int) -> None:
    """Each worker gets a message that it has to stop."""
    for _ in self.workers:
      self.client.repeat(*self.command(f"stop {number}"))
    end = time.monotonic() + IDLE_SECONDS
    for place, worker in list(self.workers.items()):
      try:
        worker.process.wait(max(0, end - time.monotonic()))
        worker.reader.join()
        del self.workers[place]
      except subprocess.TimeoutExpired:
        self.notes.problems.append(f"{worker.name} waits though there is something in its queue")
    self.dismiss()


class Queues:
  def __init__(self, store: Store, queues: list[Queue]) -> None:
    self.store, self.queues = store, queues
    self.pool = concurrent.futures.ThreadPoolExecutor(len(queues))

  def each(self, name: str, *arguments: object) -> list[concurrent.futures.Future]:
    """Begins to call a method of all queues at the same time."""
    return [self.pool.submit(getattr(queue, name), *arguments) for queue in self.queues]

  def all(self, name: str, *arguments: object) -> None:
    for future in self.each(name, *arguments):
      future.result()

  def move(self) -> None:
    """All queues to the other group."""
    for queue in self.queues:
      self.store.move(queue.shard, 3 - self.store.owner(queue.shard), MOVE_SECONDS)

  def kill_leader(self) -> None:
    """That of the group that has the queues."""
    self.store.bounce(self.store.wait_leader(self.store.owner(self.queues[0].shard)))

  def round(self, number: int, jobs: int) -> None:
    self.all("employ", number)
    self.all("push_many", jobs // 3)
    self.all("kill_in_job")
    self.all("employ", number)
    for disturb in (self.kill_leader, self.move):
      pushing = self.each("push_many", jobs // 3)
      disturb()
      for future in pushing:
        future.result()
    self.all("rest")
    for queue in self.queues:
      for worker in list(queue.workers.values())[:1]:
        queue.kill(worker)
    time.sleep(2 * NOTICE_SECONDS)
    # Were the dead ones still served, they would get some of these.
    self.all("push_many", WORKERS)
    self.all("rest")
    self.all("employ", number)
    # What breaks connections from here on is no excuse for them.
    time.sleep(ANSWER_SECONDS)
    self.all("rest")
    moving = self.pool.submit(self.move)
    self.kill_leader()
    moving.result()
    self.all("stop", number)


@pytest.mark.slow
@pytest.mark.parametrize("routing", ["proxy", "redirect"])
@pytest.mark.any_setup
def test_no_job_is_lost(start_store, size, routing):
  store, rounds = start_store(shards=SHARDS, routing=routing, controllers=1), size(1, 10)
  queues = Queues(store, [Queue(store, kind, shard) for shard, kind in enumerate(KINDS)])
  for number in range(rounds):
    queues.round(number, size(300, 1000))
  queues.all("employ_heirs", rounds)
  queues.all("rest")
  queues.all("stop", rounds)
  for queue in queues.queues:
    print(f"{queue.kind}: {queue.notes.summary()}; {len(queue.notes.undone())} lost")
    assert not queue.notes.problems
    assert queue.kind == "BLPOP" or not queue.notes.undone()
    assert not queue.notes.unexcused(), "jobs reached no worker, though no connection broke"
