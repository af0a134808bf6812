"""Opens a dashboard in a headless Chromium, with documents that the test makes. Its pictures are in
the test's folder; `-o tmp_path_retention_policy=all` keeps them."""

import contextlib
import http.server
import json
import os
import threading
import typing

import browser
from processes import ROOT

SOURCES = os.path.join(ROOT, "Sources")
PAGE_BYTES_MAX = 60_000
# As servers send it (Sources/HTTP/KVAdmin/Response.swift).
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
  """The page of a target, put together as Sources/HTTP/KVAdmin/Dashboard.swift does it."""
  def read(path: str) -> str:
    with open(os.path.join(SOURCES, path), encoding="utf-8") as file:
      return file.read()

  text = read(f"{target}/Dashboard/index.html")
  for mark, name in (("style", "style.css"), ("script", "page.js")):
    text = text.replace(f"/* shared {mark} */\n", read(f"HTTP/KVAdmin/Dashboard/{name}"))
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
    # The page may be left before all of it has come.
    with contextlib.suppress(ConnectionError):
      self.end_headers()
      self.wfile.write(body)

  def do_GET(self) -> None:
    _, state, name = [*self.path.partition("?")[0].split("/"), "", ""][:3]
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


class Dashboard(browser.Browser):
  """`ready` is an expression that is true in the page once it shows its document."""

  def __init__(self, site: Site, ready: str) -> None:
    assert len(site.page) <= PAGE_BYTES_MAX
    super().__init__()
    self.site, self.ready = site, ready
    threading.Thread(target=site.serve_forever, daemon=True).start()
    self.dress(1280, 800, "light")

  def __exit__(self, *_: object) -> None:
    super().__exit__()
    self.site.shutdown()
    self.site.server_close()
    assert self.problems == [], "the console has errors"

  def text(self, selector: str) -> str:
    return str(self.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''"))

  def show(self, state: str) -> None:
    self.open(self.site.url(state))
    assert self.wait(self.ready), f"{state}: the document is not shown"

  def paint(self) -> float:
    """Milliseconds from the start of the page that is open to its first paint."""
    self.wait(PAINT)
    return float(self.run(PAINT))

  def is_prompt(self, state: str) -> bool:
    """Others may have the machine: when it is late, a page of one word is measured, too, and only
    what the dashboard takes longer each time counts."""
    if self.paint() <= PAINT_MILLISECONDS_MAX:
      return True
    for _ in range(4):
      self.open(self.site.url(BARE))
      bare = self.paint()
      self.show(state)
      if self.paint() - bare <= PAINT_MILLISECONDS_MAX:
        return True
    return False

  def look(self, state: str, banner: str, all_ways: bool) -> None:
    """Takes pictures, and checks what can be measured of them: in each width and scheme, or only in
    the narrowest light and the usual dark one."""
    ways = [(width, scheme) for width in WIDTHS for scheme in SCHEMES]
    for width, scheme in ways if all_ways else [(360, "light"), (1280, "dark")]:
      self.dress(width, WIDTHS[width], scheme)
      self.show(state)
      assert self.is_prompt(state), "the first paint is late"
      self.picture(f"{state}-{width}-{scheme}.png")
      assert banner in self.text("#banner h1")
      assert self.run(TOO_WIDE) <= 0, f"something is wider than {width} pixels"
      assert self.run(FAINT_TEXTS) == [], f"hard to read if {scheme}"

  def silence(self, last: Document, *events: str) -> None:
    """The state `story` is shown. Its server is silent for a while, and then tells of events."""
    assert self.problems == []
    self.site.documents["story"] = None
    assert self.wait("document.querySelector('#silence h1')")
    assert "the time of the last answer" in self.text("#silence")
    self.picture("story-silent.png")
    self.site.documents["story"] = last
    assert self.wait("!document.querySelector('#silence h1')")
    # The browser itself notes that there was no answer.
    self.problems[:] = [one for one in self.problems if "ERR_EMPTY_RESPONSE" not in one]
    for words in events:
      assert words in self.text("#events")
