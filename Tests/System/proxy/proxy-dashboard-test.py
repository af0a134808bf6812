"""Opens the dashboard of the proxy in a headless Chromium as people do, with documents made here
for states of a proxy. It takes pictures of them, light and dark, at three widths, and fails if the
console has an error, text is hard to read or too wide, the first paint is late, or something does
not work."""

import copy
import os
import time

import dashboard
from dashboard import Document

TOKEN = "s3cret"
BOUNDS = [0.1 * 2 ** bucket for bucket in range(18)]
# A name that would be markup, were it not shown as text.
MARKUP = "<img src=x onerror=alert(1)>:80"


def backend(address: str, pool: str = "web", **more: object) -> Document:
  return {
    "address": address, "pool": pool, "state": "up", "reason": None, "available": True,
    "enabled": True, "backup": False, "weight": 1, "requests": 3,
    "responses": {"200": 91_000, "404": 220}, "failures": {}, "retries": {},
    "responseMilliseconds": 4.2,
    # Half take up to 3.2 ms, and some 0.1 % longer than 100 ms.
    "durations": [0, 0, 900, 9_000, 30_000, 60_000, 80_000, 90_000, 91_000, 91_100, 91_150]
                 + [91_220] * 8,
    "connections": 12, "connectionsOpened": 40, "sentBytes": 9 << 20, "receivedBytes": 700 << 20,
    **more,
  }


def proxy(*backends: Document, **more: object) -> Document:
  return {
    "mode": "http", "version": "0.1.0", "startedAt": 1_797_000_000_000, "uptimeSeconds": 93_000,
    "draining": False, "problems": [],
    "settings": {"readAt": 1_797_000_000_000, "problem": None}, "control": "open", "workers": 2,
    "clients": 240, "requests": 9, "refusals": {"400": 3, "503": 41}, "durationBounds": BOUNDS,
    "backends": list(backends), **more,
  }


CHECKS_FAIL: Document = {"state": "down", "available": False, "reason": "its health checks fail",
                         "requests": 0}
DRAINED: Document = {"state": "drained", "available": False, "enabled": False,
                     "reason": "an operator drained it; active requests: 3"}
WELL = [backend("10.0.0.1:9001", weight=3), backend("10.0.0.2:9001"),
        backend("spare.example:9001", backup=True, requests=0)]

STATES: dashboard.States = {
  "well": (proxy(*WELL), "All pools are served."),
  "mixed": (
    proxy(
      WELL[0],
      backend("10.0.0.2:9001", **CHECKS_FAIL, failures={"timeout": 40, "refused": 7}),
      backend("10.0.0.3:9001", **DRAINED),
      backend(
        "10.0.0.4:9001", state="failed", available=False, failures={"closed": 3},
        reason="requests to it failed: it is tested again every 10.0 s"),
      backend("10.0.0.5:9001", state="full", available=False,
              reason="it has as many requests as its limit allows"),
      backend("10.0.0.6:9001", state="off", available=False, enabled=False,
              reason="the settings disable it"),
      backend("[2001:db8:85a3::8a2e:370:7334]:9001", "api"), backend(MARKUP, "api"),
      control="none"),
    "All pools are served, but 2 backends are failing."),
  "unserved": (
    proxy(
      backend("10.0.0.1:9001", **CHECKS_FAIL), backend("10.0.0.2:9001", **CHECKS_FAIL),
      backend("10.0.0.3:9001", "api"),
      problems=["no backend of the pool web is available"], control="token"),
    "Some requests cannot be served."),
  "stopping": (
    proxy(*WELL, draining=True, problems=["draining: the proxy is about to stop"]), "is stopping"),
  "refused-settings": (
    proxy(*WELL, settings={
      "readAt": 1_797_000_000_000,
      "problem": "proxy.toml:12:3: there is no setting 'wieght'; did you mean 'weight'?"}),
    "with old settings"),
  "empty": (proxy(), "No backend is available"),
}


class Proxy(dashboard.Site):
  """One whose backends can be drained and enabled, with the token if it has one."""

  def post(self, state: str, path: str, token: str | None) -> tuple[int, Document]:
    document = self.documents[state]
    if document is None:
      return 503, {"error": {"code": "silent", "message": "it is silent"}}
    if document["control"] == "token" and token != f"Bearer {TOKEN}":
      return 401, {
        "error": {"code": "unauthorized", "message": "this request needs the proxy's token"}}
    _, address, change = path.split("/")
    address = address.replace("%3A", ":").replace("%5B", "[").replace("%5D", "]")
    changed = [each for each in document["backends"] if each["address"] == address]
    for each in changed:
      each |= DRAINED if change == "drain" else {
        "state": "up", "available": True, "enabled": True, "reason": None}
    return 200, {"backends": changed}


class Test(dashboard.Test):
  ready = "document.querySelector('#load p, #load .chart')"

  def uses(self) -> None:
    self.page.dress(1280, 800, "light")
    self.changes()
    self.token()
    self.rates()
    self.story()

  def place(self, state: str, document: Document) -> Document:
    made = copy.deepcopy(document)
    self.site.documents[state] = made
    return made

  def told(self, words: str, what: str) -> None:
    """The page says what became of a change."""
    outcome = "document.querySelector('#outcome').innerText"
    self.expect(self.page.wait(f"{outcome}.includes('{words}')"), what)

  def changes(self) -> None:
    self.place("changes", STATES["well"][0])
    self.open("changes")
    self.page.run("document.querySelector('[data-address=\"10.0.0.1:9001\"]').focus()")
    self.page.press("Enter", 13, "\r")
    self.told("is drained", "a backend is drained")
    self.expect(
      self.page.wait("document.querySelector('[data-change=enable]')"), "it can be enabled")
    self.page.run("document.querySelector('[data-change=enable]').click()")
    self.told("is up", "a backend is enabled")
    self.console("changes")
    self.open("mixed")
    buttons = self.page.run("document.querySelectorAll('#backends button').length")
    self.expect(buttons == 0, "some get no buttons")
    self.expect("own machine can make changes" in self.text("#note"), "why there are none")
    self.expect(self.page.run("document.images.length") == 0, "a name is text, not markup")

  def token(self) -> None:
    self.place("token", STATES["unserved"][0])
    self.open("token")
    drain = "document.querySelector('[data-address=\"10.0.0.3:9001\"]').click()"
    self.page.run(drain)
    self.expect("Enter the token" in self.text("#outcome"), "a token is asked for")
    self.page.type("wrong")
    self.page.run(drain)
    self.told("was not changed", "a wrong token is told")
    # The browser itself notes the status.
    self.page.problems.clear()
    self.page.run("document.querySelector('#token').select()")
    self.page.type(TOKEN)
    self.page.run(drain)
    self.told("is drained", "the right token counts")
    self.console("token")

  def rates(self) -> None:
    """What is counted between two documents becomes a rate."""
    document = self.place("rates", STATES["well"][0])
    self.open("rates")
    first = document["backends"][0]
    first["responses"]["200"] += 100_000
    first["failures"]["timeout"] = 50
    first["durations"] = [each + 100_000 * (place > 5)
                          for place, each in enumerate(first["durations"])]
    self.expect(self.page.wait("document.querySelector('#backends td .bad')"), "failures are shown")
    cells = [cell.strip() for cell in self.text("#backends tr:nth-child(3)").split("\t")]
    self.expect(cells[3].replace(",", "").isdigit() and len(cells[3]) > 5, f"a rate: {cells}")
    # All of late took 3.2 to 6.4 ms.
    self.expect(
      cells[6].split("\n") == ["4.8 ms", "99 % within 6.4 ms"], f"response times: {cells}")
    self.page.picture(os.path.join(self.folder, "rates.png"))
    self.console("rates")

  def story(self) -> None:
    """What happens while the page is open."""
    self.place("story", STATES["well"][0])
    self.open("story")
    self.place("story", proxy(WELL[0], backend("10.0.0.2:9001", **CHECKS_FAIL), WELL[2]))
    self.expect(self.page.wait("document.title.includes('failing')"), "a failing backend is shown")
    self.silence(
      proxy(*WELL, startedAt=round(time.time() * 1_000)),
      "10.0.0.2:9001 is down: its health checks fail.", "The proxy did not answer",
      "The proxy answers again.", "The proxy has started again.")


if __name__ == "__main__":
  dashboard.run(__doc__, STATES, Proxy("Proxy/ProxyAdmin", "status", STATES), Test)
