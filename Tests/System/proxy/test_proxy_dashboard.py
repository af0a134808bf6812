"""The dashboard of the proxy in Chromium, with documents made here for states of a proxy."""

import copy
import time

import pytest

import dashboard
from dashboard import Document

pytestmark = pytest.mark.needs("chromium")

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


@pytest.fixture
def page():
  site = Proxy("Proxy/KVProxyAdmin", "status", copy.deepcopy(STATES))
  with dashboard.Dashboard(site, ready="document.querySelector('#load p, #load .chart')") as opened:
    yield opened


def says(page, words):
  """Whether the page says this of a change."""
  return page.wait(f"document.querySelector('#outcome').innerText.includes('{words}')")


@pytest.mark.alone
def test_each_state_is_readable(page, size):
  for state, (_, banner) in STATES.items():
    page.look(state, banner, all_ways=size(state == "mixed", True))


def test_a_backend_is_drained_and_enabled(page):
  page.show("well")
  page.run("document.querySelector('[data-address=\"10.0.0.1:9001\"]').focus()")
  page.press("Enter", 13, "\r")
  assert says(page, "is drained")
  assert page.wait("document.querySelector('[data-change=enable]')")
  page.run("document.querySelector('[data-change=enable]').click()")
  assert says(page, "is up")


def test_other_machines_get_no_buttons(page):
  page.show("mixed")
  assert page.run("document.querySelectorAll('#backends button').length") == 0
  assert "own machine can make changes" in page.text("#note")
  assert page.run("document.images.length") == 0, "a name is taken for markup"


def test_changes_need_the_token(page):
  page.show("unserved")
  drain = "document.querySelector('[data-address=\"10.0.0.3:9001\"]').click()"
  page.run(drain)
  assert "Enter the token" in page.text("#outcome")
  page.type("wrong")
  page.run(drain)
  assert says(page, "was not changed")
  # The browser itself notes the status.
  page.problems.clear()
  page.run("document.querySelector('#token').select()")
  page.type(TOKEN)
  page.run(drain)
  assert says(page, "is drained")


def test_what_is_counted_between_two_documents_becomes_a_rate(page):
  page.show("well")
  document = copy.deepcopy(page.site.documents["well"])
  first = document["backends"][0]
  first["responses"]["200"] += 100_000
  first["failures"]["timeout"] = 50
  first["durations"] = [one + 100_000 * (place > 5) for place, one in enumerate(first["durations"])]
  page.site.documents["well"] = document
  assert page.wait("document.querySelector('#backends td .bad')")
  cells = [cell.strip() for cell in page.text("#backends tr:nth-child(3)").split("\t")]
  assert cells[3].replace(",", "").isdigit() and len(cells[3]) > 5
  # All recent requests took 3.2 to 6.4 ms.
  assert cells[6].split("\n") == ["4.8 ms", "99 % within 6.4 ms"]


def test_what_happens_while_the_page_is_open(page):
  page.site.documents["story"] = STATES["well"][0]
  page.show("story")
  page.site.documents["story"] = proxy(WELL[0], backend("10.0.0.2:9001", **CHECKS_FAIL), WELL[2])
  assert page.wait("document.title.includes('failing')")
  page.silence(
    proxy(*WELL, startedAt=round(time.time() * 1_000)),
    "10.0.0.2:9001 is down: its health checks fail.", "The proxy did not answer",
    "The proxy answers again.", "The proxy has started again.")
