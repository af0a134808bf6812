"""Opens pages of dashboards in a headless Chromium as people do, with documents made by the test.
Takes pictures of them, light and dark, at three widths, and notes as failures if the console has an
error, text is hard to read or too wide, or the first paint is late."""

import argparse
import contextlib
import http.server
import json
import os
import sys
import tempfile
import threading
import time
import typing

import browser

SOURCES = os.path.join(os.path.dirname(__file__), "../../../Sources")
PAGE_BYTES_MAX = 60_000
# As servers send it (Sources/HTTP/Admin/Response.swift).
POLICY = ("default-src 'self'; script-src 'self' 'unsafe-inline'; style-src 'self' "
          "'unsafe-inline'; img-src 'self' data:; base-uri 'none'; form-action 'none'; "
          "frame-ancestors 'none'")
PAINT_MILLISECONDS_MAX = 300
WIDTHS = {360: 740, 1280: 800, 2560: 1440}
SCHEMES = ("light", "dark")
# Where the server has a page of one word.
BARE = "bare"

Document = dict[str, typing.Any]
# Each state has a document, and words that its banner must have.
States = dict[str, tuple[Document, str]]


def page(target: str) -> bytes:
  """The page of a target, put together as Sources/HTTP/Admin/Dashboard.swift does it."""
  def read(path: str) -> str:
    with open(os.path.join(SOURCES, path), encoding="utf-8") as file:
      return file.read()

  text = read(f"{target}/Dashboard/index.html")
  for mark, name in (("style", "style.css"), ("script", "page.js")):
    text = text.replace(f"/* shared {mark} */\n", read(f"HTTP/Admin/Dashboard/{name}"))
  return text.encode()


class Site(http.server.ThreadingHTTPServer):
  """Serves the page at `/STATE/`, and its document, which may be changed, at `/STATE/NAME`."""

  daemon_threads = True

  def __init__(self, target: str, name: str, states: States) -> None:
    super().__init__(("127.0.0.1", 0), Answer)
    # `None`: no answer.
    self.documents: dict[str, Document | None] = {name: made for name, (made, _) in states.items()}
    self.name = name
    self.page = page(target)

  def url(self, state: str) -> str:
    return f"http://127.0.0.1:{self.server_address[1]}/{state}/"

  def post(self, state: str, path: str, token: str | None) -> tuple[int, Document]:
    """What a request to change something is answered with."""
    return 405, {"error": {"code": "methodNotAllowed", "message": "nothing can be changed here"}}


class Answer(http.server.BaseHTTPRequestHandler):
  server: Site

  def answer(self, kind: str, body: bytes, status: int = 200) -> None:
    self.send_response(status)
    self.send_header("Content-Type", kind)
    self.send_header("Content-Length", str(len(body)))
    self.send_header("Content-Security-Policy", POLICY)
    self.end_headers()
    self.wfile.write(body)

  def do_GET(self) -> None:
    _, state, name = [*self.path.split("/"), "", ""][:3]
    if state == BARE:
      return self.answer("text/html", b"<!doctype html><title>bare</title>bare")
    if state not in self.server.documents or name not in ("", self.server.name):
      # Browsers ask for an icon, unbidden.
      self.send_response(204 if state == "favicon.ico" else 404)
      self.end_headers()
      return None
    if not name:
      return self.answer("text/html; charset=utf-8", self.server.page)
    document = self.server.documents[state]
    if document is None:
      self.close_connection = True
      return None
    return self.answer("application/json", json.dumps(document).encode())

  def do_POST(self) -> None:
    _, state, path = self.path.split("/", 2)
    token = self.headers.get("Authorization")
    status, document = self.server.post(state, path, token)
    self.answer("application/json", json.dumps(document).encode(), status)

  def log_message(self, format: str, *arguments: object) -> None:
    pass


PAINT = "performance.getEntriesByName('first-contentful-paint')[0]?.startTime ?? 0"
TOO_WIDE = "document.documentElement.scrollWidth - document.documentElement.clientWidth"
# Texts with less contrast than 4.5:1 to any colour behind them.
FAINT_TEXTS = """(() => {
  const colours = text => [...text.matchAll(/rgba?\\(([^)]*)\\)|color\\(srgb ([^)]*)\\)/g)].map(
    ([, bytes, parts]) => (bytes ?? parts).split(/[ ,/]+/).map(
      (part, index) => bytes && index < 3 ? part / 255 : Number(part)));
  const light = colour => [0.2126, 0.7152, 0.0722].reduce((sum, weight, index) => {
    const part = colour[index];
    return sum + weight * (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4);
  }, 0);
  const behind = element => {
    for (let each = element; each; each = each.parentElement) {
      const style = getComputedStyle(each);
      const found = colours(style.backgroundImage === 'none'
        ? style.backgroundColor : style.backgroundImage).filter(colour => colour[3] !== 0);
      if (found.length) return found;
    }
    return [[1, 1, 1]];
  };
  const ratio = (one, other) => {
    const [low, high] = [light(one), light(other)].sort((one, other) => one - other);
    return (high + 0.05) / (low + 0.05);
  };
  return [...document.body.querySelectorAll('*')].filter(element => {
    const isText = [...element.childNodes].some(node => node.nodeType === 3 && node.data.trim());
    if (!isText || !element.checkVisibility() || element.localName === 'script') return false;
    const [ink] = colours(getComputedStyle(element).color);
    return behind(element).some(colour => ratio(ink, colour) < 4.5);
  }).map(element => `${element.localName}.${element.className}: ${element.textContent}`);
})()"""


class Test:
  """What one page is put to. `ready` is true in the page once it shows its document."""

  ready = ""

  def __init__(self, page: browser.Browser, site: Site, states: States, folder: str) -> None:
    self.page, self.site, self.states, self.folder = page, site, states, folder
    self.failures: list[str] = []

  def expect(self, condition: object, what: str) -> None:
    if not condition:
      self.failures.append(what)
      print(f"FAIL  {what}", flush=True)

  def text(self, selector: str) -> str:
    return str(self.page.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''"))

  def open(self, state: str) -> None:
    self.page.open(self.site.url(state))
    self.expect(self.page.wait(self.ready), f"{state}: the document is shown")

  def console(self, where: str) -> None:
    for problem in self.page.problems:
      self.expect(False, f"{where}: the console says: {problem}")
    self.page.problems.clear()

  def paint(self) -> float:
    """Milliseconds from the start of the page that is open to its first paint."""
    self.page.wait(PAINT)
    return float(self.page.run(PAINT))

  def is_prompt(self, state: str) -> bool:
    """Others may have the machine: when it is late, a page of one word is measured, too, and only
    what the dashboard takes longer each time counts."""
    if self.paint() <= PAINT_MILLISECONDS_MAX:
      return True
    for _ in range(4):
      self.page.open(self.site.url(BARE))
      bare = self.paint()
      self.open(state)
      if self.paint() - bare <= PAINT_MILLISECONDS_MAX:
        return True
    return False

  def look(self, state: str, width: int, scheme: str) -> None:
    """One picture, and what can be measured of it."""
    where = f"{state}, {width} pixels, {scheme}"
    self.page.dress(width, WIDTHS[width], scheme)
    self.open(state)
    self.expect(self.is_prompt(state), f"{where}: the first paint is late")
    self.expect(self.states[state][1] in self.text("#banner h1"), f"{where}: the banner")
    self.expect(self.page.run(TOO_WIDE) <= 0, f"{where}: nothing is wider than the window")
    for text in self.page.run(FAINT_TEXTS)[:5]:
      self.expect(False, f"{where}: hard to read: {text[:80]!r}")
    self.page.picture(os.path.join(self.folder, f"{state}-{width}-{scheme}.png"))
    self.console(where)

  def uses(self) -> None:
    """All but pictures."""
    raise NotImplementedError

  def silence(self, last: Document, *events: str) -> None:
    """The state `story` is open. Its server is silent for a while, and then tells of events."""
    self.site.documents["story"] = None
    self.expect(self.page.wait("document.querySelector('#silence h1')"), "silence is said")
    self.expect("the time of the last answer" in self.text("#silence"), "since when it is silent")
    self.page.picture(os.path.join(self.folder, "story-silent.png"))
    # The browser itself notes that there was no answer.
    self.page.problems.clear()
    self.site.documents["story"] = last
    self.expect(self.page.wait("!document.querySelector('#silence h1')"), "it answers again")
    text = self.text("#events")
    for words in events:
      self.expect(words in text, f"among the events is: {words}")
    self.page.picture(os.path.join(self.folder, "story-end.png"))
    self.console("story")


def run(words: str | None, states: States, site: Site, kind: type[Test]) -> None:
  """Reads the command line, does it all, and ends the program."""
  program = os.path.basename(sys.argv[0])
  parser = argparse.ArgumentParser(description=words)
  parser.add_argument("--pictures", metavar="DIR", help="keep the pictures there")
  parser.add_argument("--state", choices=states, action="append", help="only this one's pictures")
  options = parser.parse_args()
  if len(site.page) > PAGE_BYTES_MAX:
    sys.exit(f"{program}: the page has {len(site.page)} bytes, more than {PAGE_BYTES_MAX}")
  chromium = browser.find()
  if chromium is None:
    print("SKIPPED: chromium is not here; Debian's package is called so, too")
    return
  begin = time.monotonic()
  with contextlib.ExitStack() as stack:
    folder = options.pictures or stack.enter_context(tempfile.TemporaryDirectory())
    os.makedirs(folder, exist_ok=True)
    stack.enter_context(site)
    threading.Thread(target=site.serve_forever, daemon=True).start()
    stack.callback(site.shutdown)
    test = kind(stack.enter_context(browser.Browser(chromium)), site, states, folder)
    for state in options.state or states:
      for width in WIDTHS:
        for scheme in SCHEMES:
          test.look(state, width, scheme)
    if not options.state:
      test.uses()
  print(f"{len(test.failures)} failures in {time.monotonic() - begin:.0f} s")
  if test.failures:
    sys.exit(1)
