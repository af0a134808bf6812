"""A line for each check: PASS, FAIL or SKIPPED, and the status of all."""

import collections.abc
import traceback
import typing

Action = collections.abc.Callable[[], typing.Any]


class Skipped(Exception):
  """Raised by a check that cannot be made here; its text says why."""


class Checks:
  def __init__(self, label: str) -> None:
    self.label = label
    self.failed = 0

  def run(self, name: str, check: Action) -> None:
    try:
      check()
    except Skipped as reason:
      print(f"SKIPPED  {self.label}: {name}: {reason}", flush=True)
    except Exception as error:  # A client may raise anything; the next check goes on.
      self.failed += 1
      print(f"FAIL  {self.label}: {name}: {type(error).__name__}: {error}", flush=True)
      for frame in traceback.extract_tb(error.__traceback__):
        if "/Tests/System/" in frame.filename:
          print(f"      {frame.filename}:{frame.lineno}: {frame.line}", flush=True)
    else:
      print(f"PASS  {self.label}: {name}", flush=True)

  def status(self) -> int:
    return 1 if self.failed else 0


def equal(found: object, expected: object) -> None:
  if found != expected:
    raise AssertionError(f"found {shortened(found)}, expected {shortened(expected)}")


def true(condition: object, what: str) -> None:
  if not condition:
    raise AssertionError(what)


def raises(kind: type[Exception], text: str, action: Action) -> Exception:
  """That an action raises an error of this kind, whose text contains `text`."""
  try:
    found = action()
  except kind as error:
    if text not in str(error):
      raise AssertionError(f"found the error '{error}', expected '{text}'") from error
    return error
  raise AssertionError(f"found {shortened(found)}, expected the error '{text}'")


def shortened(value: object) -> str:
  text = repr(value)
  return text if len(text) < 300 else f"{text[:300]}… ({len(text)} characters)"
