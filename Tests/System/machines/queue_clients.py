"""The clients of test_queues.py: `queue_clients.py LIBRARY DATABASE JOBS` adds jobs one by one at
port 6379, and lets one worker do them. It prints the milliseconds and the requests of a job."""

import asyncio
import contextlib
import json
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time

SIDEKIQ = """
require 'sidekiq'
class Note
  include Sidekiq::Worker
  TIMES = []
  def perform(_number)
    TIMES << Process.clock_gettime(Process::CLOCK_MONOTONIC)
    return if TIMES.size < ENV['JOBS'].to_i
    File.write(ENV['RESULT'], TIMES.last - TIMES.first)
    exit! true
  end
end
if $PROGRAM_NAME == __FILE__
  Sidekiq.redis(&:ping)
  start = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  ENV['JOBS'].to_i.times { |number| Note.perform_async(number) }
  puts Process.clock_gettime(Process::CLOCK_MONOTONIC) - start
end
"""
times = []


def note(_number):
  times.append(time.monotonic())


class Counter:
  """Relays connections to the node, and counts how often a client has begun to wait for it."""

  def __init__(self):
    self.listener, self.requests = socket.create_server(("127.0.0.1", 0)), 0
    threading.Thread(target=self.accept, daemon=True).start()

  def accept(self):
    while True:
      client, node = self.listener.accept()[0], socket.create_connection(("127.0.0.1", 6379))
      waits = threading.Event()
      for source, target in (client, node), (node, client):
        source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        arguments = (source, target, waits, source is client)
        threading.Thread(target=self.relay, args=arguments, daemon=True).start()

  def relay(self, source, target, waits, is_request):
    with contextlib.suppress(OSError):
      while data := source.recv(1 << 16):
        self.requests += is_request and not waits.is_set()
        waits.set() if is_request else waits.clear()
        target.sendall(data)
      target.shutdown(socket.SHUT_WR)


def timed(add, count):
  begin = time.monotonic()
  for number in range(count):
    add(number)
  return time.monotonic() - begin


def sidekiq(url, count):
  """Like the next functions, it returns the seconds for adding the jobs, and for doing them."""
  program = pathlib.Path(f"sidekiq-{os.getpid()}.rb").absolute()
  program.write_text(SIDEKIQ)
  result = program.with_suffix(".seconds")
  options = {"env": {**os.environ, "REDIS_URL": url, "JOBS": str(count), "RESULT": str(result)},
             "check": True, "stdout": subprocess.PIPE, "text": True}
  adding = float(subprocess.run(["ruby", program], **options).stdout.split()[-1])
  subprocess.run(["sidekiq", "-c", "1", "-r", program], **options)
  return adding, float(result.read_text())


def celery(url, count):
  from celery import Celery
  from celery.exceptions import WorkerTerminate

  app = Celery(broker=url, backend=url)

  @app.task(name="note")
  def task(number):
    note(number)
    if len(times) == count:
      raise WorkerTerminate(0)

  # The first call loads the library.
  task.delay(0)
  adding = timed(task.delay, count)
  with contextlib.suppress(SystemExit):
    app.Worker(pool="solo", quiet=True, redirect_stdouts=False, without_gossip=True,
               without_mingle=True, without_heartbeat=True).start()
  return adding, times[count - 1] - times[0]


def rq(url, count):
  import redis
  from rq import Queue, SimpleWorker

  queue = Queue(connection=redis.Redis.from_url(url))
  adding = timed(lambda number: queue.enqueue("time.monotonic", job_id=f"job{number}"), count)
  SimpleWorker([queue], connection=queue.connection).work(burst=True, logging_level="ERROR")
  first, last = (queue.fetch_job(f"job{number}").return_value() for number in (0, count - 1))
  return adding, last - first


def bullmq(url, count):
  from bullmq import Queue, Worker

  async def run():
    queue, done = Queue("notes", {"connection": url}), asyncio.Event()
    await queue.add("note", 0)
    begin = time.monotonic()
    for number in range(count):
      await queue.add("note", number)
    adding = time.monotonic() - begin

    async def perform(job, _token):
      note(job.data)
      if len(times) == count + 1:
        done.set()

    worker = Worker("notes", perform, {"connection": url})
    await done.wait()
    await worker.close()
    await queue.close()
    return adding, times[-1] - times[1]

  return asyncio.run(run())


if __name__ == "__main__":
  library, database, count = sys.argv[1].lower(), sys.argv[2], int(sys.argv[3])
  counter = Counter()
  address = f"redis://127.0.0.1:{counter.listener.getsockname()[1]}/{database}"
  adding, working = globals()[library](address, count)
  milliseconds = 1000 * (adding / count + working / (count - 1))
  print(json.dumps([milliseconds, counter.requests / count]))
