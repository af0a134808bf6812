#!/usr/bin/env bash
# What Prometheus' own tool says of the metrics, the alerts and the queries of the dashboard.
#
# Usage: Tests/System/http/metrics-test.sh
#
# Checks with promtool the examples of /metrics (Tests/Transcripts/Metrics) and the files in Packaging: the
# scrape configuration, the alerts with their tests, and the queries of the Grafana dashboard. Needs promtool
# and jq, and is skipped without them. Exit code 0 if everything is correct.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../../.."

# shellcheck source=Tests/System/support/trial.sh
source Tests/System/support/trial.sh
if (($# > 0)); then
  usage >&2
  exit 64
fi
need promtool jq

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

for page in Tests/Transcripts/Metrics/*.txt; do promtool check metrics <"$page"; done
promtool check config --syntax-only Packaging/prometheus/scrape.yml
# With all that it has for clusters with TLS and log-ins.
sed 's/^\( *\)#:/\1/' Packaging/prometheus/scrape.yml >"$folder/scrape.yml"
grep -q '^ *basic_auth:' "$folder/scrape.yml"
promtool check config --syntax-only "$folder/scrape.yml"
promtool check rules Packaging/prometheus/alerts.yml
promtool test rules Packaging/prometheus/*_test.yml

# Each query of the dashboard as a rule of its own, with values for Grafana's variables.
jq '{groups: [{name: "dashboard", rules: [
  [.. | objects | .expr? // empty] | unique | to_entries[]
    | {record: "query:\(.key)", expr: (.value
        | gsub("\\$__(rate_interval|interval|range)"; "5m") | gsub("\\$[a-z]+"; "x"))}
]}]}' Packaging/grafana/shardkv.json >"$folder/queries.yml"
promtool check rules "$folder/queries.yml"
echo "metrics-test.sh: all good"
