"""What Prometheus' own tool says of the metrics, the alerts and the queries of the dashboard."""

import json
import pathlib
import re

import pytest

from processes import ROOT, Command

pytestmark = pytest.mark.needs("promtool")

promtool = Command("promtool")
PROMETHEUS = pathlib.Path(ROOT, "Packaging/prometheus")


def test_the_examples_of_metrics():
  pages = list(pathlib.Path(ROOT, "Tests/Transcripts/Metrics").glob("*.txt"))
  assert pages
  for page in pages:
    promtool.expect(0, "", "check", "metrics", given=page.read_text())


def test_the_scrape_configuration_also_with_tls_and_logins():
  promtool.expect(0, "", "check", "config", "--syntax-only", PROMETHEUS / "scrape.yml")
  text = re.sub("(?m)^( *)#:", r"\1", (PROMETHEUS / "scrape.yml").read_text())
  assert re.search("(?m)^ *basic_auth:", text)
  pathlib.Path("scrape.yml").write_text(text)
  promtool.expect(0, "", "check", "config", "--syntax-only", "scrape.yml")


@pytest.mark.slow
def test_the_alerts():
  promtool.expect(0, "", "check", "rules", PROMETHEUS / "alerts.yml")
  promtool.expect(0, "", "test", "rules", *PROMETHEUS.glob("*_test.yml"))


def test_the_queries_of_the_grafana_dashboard():
  """Each as a rule of its own, with values for Grafana's variables."""
  objects = []
  json.loads(pathlib.Path(ROOT, "Packaging/grafana/shardkv.json").read_text(),
             object_hook=objects.append)
  queries = [re.sub(r"\$__(rate_interval|interval|range)", "5m", one["expr"])
             for one in objects if "expr" in one]
  queries = [re.sub(r"\$[a-z]+", "x", query) for query in queries]
  assert queries
  rules = [{"record": f"query:{number}", "expr": query} for number, query in enumerate(queries)]
  pathlib.Path("rules.yml").write_text(json.dumps({"groups": [{"name": "all", "rules": rules}]}))
  promtool.expect(0, "", "check", "rules", "rules.yml")
