"""Holds the HTTP proxy against its rules, by raw bytes of clients and of backends.

Each case has a proxy of its own, and is played twice: with bytes as they come, and in small pieces.
Ends with 0 if all is as it should be, 1 if not.
"""

import argparse
import collections
import os
import time

import choose_cases  # noqa: F401
import feature_cases  # noqa: F401
import forward_cases  # noqa: F401
import request_cases  # noqa: F401
from processes import end_with
from proxies import HAPROXY, NGINX, OURS
from runner import difference, play_all
from stage import CASES


def main() -> int:
  parser = argparse.ArgumentParser(
    description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
  parser.add_argument("words", nargs="*", help="only cases whose row or name has one of them")
  parser.add_argument("--proxy", choices=(OURS, NGINX, HAPROXY), default=OURS,
                      help="who is tried (%(default)s, in the folder SHARDKV_BIN)")
  parser.add_argument("--program", help="its path")
  parser.add_argument("--beside", choices=(NGINX, HAPROXY), action="append", default=[],
                      help="plays what this one keeps, too, with it as well, and compares; "
                           "may be given twice")
  parser.add_argument("--list", action="store_true", help="prints the cases and plays none")
  parser.add_argument("--side-by-side", type=int, default=16, metavar="N", help="(%(default)s)")
  options = parser.parse_args()
  cases = [one for one in CASES if not options.words
           or any(word.lower() in f"{one.row} {one.name}".lower() for word in options.words)]
  if options.list:
    for one in cases:
      print(f"{one.row}: {one.name}{'' if one.nginx else ' (not nginx)'}"
            f"{' (also HAProxy)' * one.haproxy}")
    return 0
  begin = time.monotonic()
  works = [
    (one, kind, in_pieces, options.program if kind == options.proxy else None)
    for one in cases for in_pieces in ((False, True) if one.in_pieces else (False,))
    for kind in (options.proxy, *options.beside) if one.fits(kind)]
  results = play_all(works, int(os.environ.get("SHARDKV_PORT_BASE", "23000")), options.side_by_side)
  faults = collections.Counter[str]()
  mine = None
  for result in results:
    where = f"{result.case.row}: {result.case.name}{', in pieces' * result.in_pieces}"
    if result.fault:
      faults[result.kind] += 1
      print(f"FAILED {result.kind}: {where}: {result.fault}")
    elif result.kind == options.proxy:
      mine = result
    elif mine and mine.case is result.case and mine.in_pieces == result.in_pieces and (
      text := difference(mine, result)):
      faults["difference"] += 1
      print(f"DIFFERS from {result.kind}: {where}: {text}")
  told = ", ".join(f"{kind}: {count}" for kind, count in faults.items()) or "none"
  print(f"{len(cases)} cases, played {len(works)} times in {time.monotonic() - begin:.1f} s; "
        f"failed: {told}")
  return 1 if faults else 0


if __name__ == "__main__":
  end_with(main)
