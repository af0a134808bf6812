"""Faults that no simulator has; torture.py describes each part."""

import re
import sys

import pytest

import torture
from processes import Command

SHORT = dict(words.split() for words in torture.SHORT)
MARKS = {"power": [pytest.mark.root], "full": [pytest.mark.root], "memory": [pytest.mark.slow],
         "kill-calls": [pytest.mark.slow]}


@pytest.mark.parametrize("part", [pytest.param(one, marks=MARKS.get(one, ())) for one in SHORT])
def test_no_acknowledged_write_is_lost(folder, ports, size, part):
  _, count, offset = torture.PARTS[part]
  code, said = Command(sys.executable, torture.__file__).attempt(
    part, size(SHORT[part], count), SHARDKV_PORT_BASE=str(ports.block() - offset),
    TMPDIR=str(folder), PATIENCE=size("10", "1"))
  print(said)
  if skipped := re.search(f"(?m)^SKIPPED {part}: (.*)", said):
    pytest.skip(skipped[1])
  assert code == 0 and f"PASS {part}" in said
