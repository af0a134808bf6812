"""The examples in the docs, for tests that run them as they are written."""

import pathlib
import re

from processes import ROOT


def blocks(page, language="bash", heading=None):
  """The code blocks in this language, of a whole page or of one section. There must be one."""
  text = pathlib.Path(ROOT, page).read_text(encoding="utf-8")
  if heading:
    text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
  found = re.findall(r"(?ms)^```(\w*)\n(.*?)^```", text)
  found = [code for name, code in found if name == language]
  assert found, f"{page} has no block of '{language}' in {heading or 'it'}"
  return found


def typed(page, heading):
  """The commands after a prompt in the blocks of a section."""
  return [command for block in blocks(page, "", heading)
          for command in re.findall(r"(?m)^\$ ((?:.*\\\n)*.*)", block)]
