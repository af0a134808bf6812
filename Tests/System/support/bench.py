"""Native clients that use a cluster while a test does something to it."""

import json
import signal
import subprocess

from processes import PATIENCE, Command

FAULTS = ("lost", "doubled", "reordered", "phantom", "stale", "unread")


class Bench:
  """`shardkv-cli bench` in the background, until `finish`."""

  def __init__(self, client: Command, *options: object) -> None:
    command = client.plus("bench", "--json", "--seconds", 10**6, "--timeout", "20s", *options)
    self.process = subprocess.Popen(
      command.words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=command.environment)

  def finish(self, may_fail: bool = False) -> dict:
    """Returns its report. No write may be lost or repeated, and no request may have failed."""
    assert self.process.poll() is None, "the clients have ended early"
    self.process.send_signal(signal.SIGINT)
    report = json.loads(self.process.communicate(timeout=5 * PATIENCE)[0])
    print({name: report[name] for name in ("operations", "errors", "unknown", "verify")})
    assert report["operations"] > 0
    assert may_fail or (report["errors"], report["unknown"]) == (0, 0)
    if report["options"]["verify"]:
      assert {name: report["verify"][name] for name in FAULTS} == dict.fromkeys(FAULTS, 0)
    return report


def append(client: Command, *options: object, rate: int | None = 500) -> Bench:
  """Clients that append numbered values, and read all of them back at the end. Without a rate they
  write as fast as they can."""
  limit = ("--rate", rate) if rate else ()
  return Bench(client, "--clients", 16, "--mix", "append=100", "--verify", *limit, *options)
