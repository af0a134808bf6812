"""What is known of the jobs of a queue of test_jobs.py, and what is wrong with that."""

import collections
import math
import threading
import time

# How long a server may take to notice that a worker has died.
NOTICE_SECONDS = 0.5
# How long an answer may be under way: the group may lose its leader in the meantime.
ANSWER_SECONDS = 2.0


class Job:
  """Moments are monotonic seconds."""

  def __init__(self, number: int) -> None:
    self.number, self.begin = number, time.monotonic()
    # When the push was answered; infinite if its outcome is unknown.
    self.pushed = math.inf
    # When it had left the queue for certain, and whether as an answer that a worker got.
    self.gone = math.inf
    self.is_delivered = False
    # Who has done it.
    self.workers: list[str] = []


class Notes:
  """One queue. Its jobs are pushed by one producer, one after the other."""

  def __init__(self) -> None:
    self.change = threading.Condition()
    self.jobs: list[Job] = []
    # The newest event of each worker and the job that it concerns; those that were killed.
    self.last: dict[str, tuple[str, str]] = {}
    self.killed: dict[str, str] = {}
    self.removed: set[tuple[str, int]] = set()
    # Moments at which a worker lost its connection, or its life, while it waited.
    self.breaks: list[float] = []
    self.found: set[int] = set()
    self.problems: list[str] = []

  def push(self) -> Job:
    """A new job that is about to be pushed."""
    with self.change:
      self.jobs.append(Job(len(self.jobs)))
      return self.jobs[-1]

  def pushed(self, job: Job) -> None:
    with self.change:
      job.pushed = time.monotonic()

  def hear(self, worker: str, line: str) -> None:
    """A line of a worker's output."""
    moment, event, text = line.rstrip("\n").split(" ", 2)
    with self.change:
      self.last[worker] = event, text
      if event == "broken":
        self.breaks.append(float(moment))
      elif event == "refused":
        self.problems.append(f"a worker got the error: {text}")
      elif event != "waits":
        self.judge(worker, event, int(text), float(moment))
      self.change.notify_all()

  def judge(self, worker: str, event: str, number: int, moment: float) -> None:
    if number >= len(self.jobs):
      self.problems.append(f"{worker} got job {number}, which does not exist")
      return
    job = self.jobs[number]
    if event == "took":
      job.gone, job.is_delivered = min(job.gone, moment), True
    elif event == "found":
      self.found.add(number)
    elif event == "did":
      for other in job.workers:
        if other not in self.killed or (other, number) in self.removed:
          self.problems.append(f"{worker} did job {number} again, which {other} had done")
      job.workers.append(worker)
    elif event == "removed":
      self.removed.add((worker, number))

  def died(self, worker: str) -> None:
    """After all that the worker has said."""
    with self.change:
      self.killed[worker] = self.last.get(worker, ("waits", ""))[0]
      if self.killed[worker] == "waits":
        self.breaks.append(time.monotonic())

  def emptied(self) -> None:
    """The queue is empty now."""
    with self.change:
      for job in self.jobs:
        job.gone = min(job.gone, time.monotonic())

  def undone(self) -> list[Job]:
    """Jobs that are certainly in the queue, or were, and that nobody has done."""
    return [job for job in self.jobs if job.pushed < math.inf and not job.workers]

  def undelivered(self) -> list[Job]:
    """Jobs that left the queue as the answer to a wait, though no worker got that answer."""
    return [job for job in self.jobs if not job.is_delivered
            and (job.number in self.found or (job.pushed < math.inf and not job.workers))]

  def unexcused(self) -> list[Job]:
    """Undelivered jobs whose answer was not under way when a connection broke. Each break excuses
    one job."""
    spans, gone = [], math.inf
    undelivered = {job.number for job in self.undelivered()}
    for job in reversed(self.jobs):
      # Jobs leave the queue in the order in which they came.
      if job.pushed < math.inf:
        gone = min(gone, job.gone)
      if job.number in undelivered:
        last = gone if job.pushed < math.inf else math.inf
        spans.append((last + ANSWER_SECONDS, job.begin - NOTICE_SECONDS, job.number))
    spans.sort()
    for moment in sorted(self.breaks):
      for span in spans:
        if span[1] <= moment <= span[0]:
          spans.remove(span)
          break
    return [self.jobs[number] for _, _, number in spans]

  def summary(self) -> str:
    ends = collections.Counter(self.killed.values())
    waiting = ends.pop("waits", 0)
    unknown = sum(job.pushed == math.inf for job in self.jobs)
    again = sum(len(job.workers) > 1 for job in self.jobs)
    return (f"{len(self.jobs):,} jobs, {unknown} of them pushed with unknown outcome, {again} done "
            f"again; workers killed: {waiting} in a wait, {ends.total()} in a job; "
            f"{len(self.breaks) - waiting} other waits broken")
