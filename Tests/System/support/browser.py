"""A headless Chromium with one page, told what to do over its debugging pipe."""

import base64
import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import tempfile
import time
import typing

# Neither the network nor a keyring, and the same pixels everywhere.
FLAGS = (
  "--headless=new", "--remote-debugging-pipe", "--disable-gpu", "--disable-dev-shm-usage",
  "--disable-background-networking", "--disable-component-update", "--disable-sync",
  "--disable-extensions", "--no-first-run", "--no-default-browser-check", "--hide-scrollbars",
  "--password-store=basic", "--force-color-profile=srgb",
)
ANSWER_SECONDS = 30.0


class Browser:
  """Ends with the `with` block. `problems` has what the page's console called an error."""

  def __init__(self) -> None:
    self.problems: list[str] = []
    self._folder = tempfile.mkdtemp(prefix="shardkv-browser-")
    to_read, self._out = os.pipe()
    self._in, to_write = os.pipe()
    # Chromium reads from 3 and writes to 4, and ours must not be these.
    high = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 10) for end in (to_read, to_write)]

    def connect() -> None:
      os.dup2(high[0], 3)
      os.dup2(high[1], 4)

    arguments = ["chromium", *FLAGS, f"--user-data-dir={self._folder}"]
    if os.getuid() == 0:
      arguments.append("--no-sandbox")
    self._process = subprocess.Popen(
      [*arguments, "about:blank"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
      stderr=subprocess.DEVNULL, close_fds=False, preexec_fn=connect, start_new_session=True,
      env={**os.environ, "TMPDIR": self._folder})
    for end in (to_read, to_write, *high):
      os.close(end)
    self._rest = b""
    self._number = 0
    self._session: str | None = None
    self._loaded = False
    targets = self.call("Target.getTargets")["targetInfos"]
    target = next(target["targetId"] for target in targets if target["type"] == "page")
    self._session = self.call(
      "Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
    for domain in ("Page", "Runtime", "Log"):
      self.call(f"{domain}.enable")

  def __enter__(self) -> typing.Self:
    return self

  def __exit__(self, *_: object) -> None:
    os.killpg(self._process.pid, signal.SIGKILL)
    self._process.wait()
    os.close(self._in)
    os.close(self._out)
    shutil.rmtree(self._folder, ignore_errors=True)

  def call(self, method: str, **parameters: object) -> dict[str, typing.Any]:
    """The answer to a command of the DevTools protocol."""
    self._number += 1
    message: dict[str, object] = {"id": self._number, "method": method, "params": parameters}
    if self._session:
      message["sessionId"] = self._session
    rest = json.dumps(message).encode() + b"\0"
    while rest:
      rest = rest[os.write(self._out, rest):]
    end = time.monotonic() + ANSWER_SECONDS
    while True:
      answer = self._message(end)
      if answer.get("id") == self._number:
        if "error" in answer:
          raise RuntimeError(f"{method}: {answer['error']['message']}")
        result: dict[str, typing.Any] = answer["result"]
        return result
      self._note(answer)

  def _message(self, end: float) -> dict[str, typing.Any]:
    while b"\0" not in self._rest:
      if not select.select([self._in], [], [], max(0, end - time.monotonic()))[0]:
        raise TimeoutError("the browser does not answer")
      part = os.read(self._in, 1 << 20)
      if not part:
        raise RuntimeError("the browser has ended")
      self._rest += part
    line, self._rest = self._rest.split(b"\0", 1)
    message: dict[str, typing.Any] = json.loads(line)
    return message

  def _note(self, event: dict[str, typing.Any]) -> None:
    name, what = event.get("method"), event.get("params", {})
    if name == "Page.loadEventFired":
      self._loaded = True
    elif name == "Runtime.exceptionThrown":
      details = what["exceptionDetails"]
      self.problems.append(details.get("exception", {}).get("description", details["text"]))
    elif name == "Runtime.consoleAPICalled" and what["type"] in ("error", "assert"):
      self.problems.append(" ".join(str(part.get("value", "?")) for part in what["args"]))
    elif name == "Log.entryAdded" and what["entry"]["level"] == "error":
      self.problems.append(f"{what['entry']['text']} {what['entry'].get('url', '')}")

  def dress(self, width: int, height: int, scheme: str) -> None:
    """Sets the size in CSS pixels, and `light` or `dark`."""
    self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
              deviceScaleFactor=1, mobile=width < 600)
    self.call("Emulation.setEmulatedMedia", features=[
      {"name": "prefers-color-scheme", "value": scheme},
      {"name": "prefers-reduced-motion", "value": "reduce"},
    ])

  def open(self, url: str) -> None:
    self._loaded = False
    self.call("Page.navigate", url=url)
    end = time.monotonic() + ANSWER_SECONDS
    while not self._loaded:
      self._note(self._message(end))

  def run(self, script: str) -> typing.Any:
    """The value of an expression in the page, awaited if it is a promise."""
    answer = self.call(
      "Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
    if "exceptionDetails" in answer:
      details = answer["exceptionDetails"]
      raise RuntimeError(details.get("exception", {}).get("description", details["text"]))
    return answer["result"].get("value")

  def wait(self, condition: str, seconds: float = 10.0) -> bool:
    """Whether an expression became true."""
    end = time.monotonic() + seconds
    while not self.run(f"Boolean({condition})"):
      if time.monotonic() > end:
        return False
      time.sleep(0.02)
    return True

  def press(self, key: str, code: int, text: str = "") -> None:
    """Presses a key, by its name and its code in Windows."""
    for kind in ("keyDown", "keyUp"):
      more = {"text": text} if text and kind == "keyDown" else {}
      self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key,
                windowsVirtualKeyCode=code, **more)

  def type(self, text: str) -> None:
    self.call("Input.insertText", text=text)

  def picture(self, path: str) -> None:
    """Saves the whole page as PNG."""
    size = self.call("Page.getLayoutMetrics")["cssContentSize"]
    clip = {"x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1}
    data = self.call("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)["data"]
    with open(path, "wb") as file:
      file.write(base64.b64decode(data))
