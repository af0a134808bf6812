"""Does to the HTTP proxy under load what happens in real life, and counts each request that fails.

Ends with 0 if clients noticed nothing that they must not notice, 1 if they did.
"""

import argparse
import asyncio
import os
import resource
import textwrap

from load_stories import STORIES, Outcome, Scene
from processes import end_with
from proxies import NGINX, OURS


async def tell(name: str, scene: Scene, seconds: float) -> Outcome:
  try:
    outcome = await STORIES[name](scene, seconds)
    if not scene.is_running():
      outcome.faults.append("the proxy ended")
    return outcome
  finally:
    scene.stop()


def main() -> int:
  stories = "\n".join(
    textwrap.fill(f"{name}: {' '.join((story.__doc__ or '').split())}", 90, initial_indent="  ",
                  subsequent_indent="    ") for name, story in STORIES.items())
  parser = argparse.ArgumentParser(
    description=f"{__doc__}\n{stories}", formatter_class=argparse.RawDescriptionHelpFormatter)
  parser.add_argument("stories", nargs="*", metavar="STORY", help="of these; otherwise all")
  parser.add_argument("--proxy", choices=(OURS, NGINX), default=OURS,
                      help="who is tried (%(default)s, in the folder SHARDKV_BIN)")
  parser.add_argument("--program", help="its path")
  parser.add_argument("--seconds", type=float, default=6, help="of each story (%(default)s)")
  parser.add_argument("--requests", type=int, default=0,
                      help="mishaps goes on until so many are answered, say 100000")
  options = parser.parse_args()
  if strangers := set(options.stories) - set(STORIES):
    parser.error(f"there is no story {min(strangers)}")
  # Of the proxy, too, which has one more for each backend.
  hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
  resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
  port, failed = int(os.environ.get("SHARDKV_PORT_BASE", "23000")), False
  for name in options.stories or STORIES:
    outcome = asyncio.run(
      tell(name, Scene(port, options.proxy, options.program, options.requests),
           options.seconds))
    print(f"{'FAILED' if outcome.faults else 'ok':7} {name}: {outcome.text}", flush=True)
    for fault in outcome.faults:
      print(f"        must not be: {fault}")
    failed |= bool(outcome.faults)
  return 1 if failed else 0


if __name__ == "__main__":
  end_with(main)
