#!/usr/bin/env bash
# Checks the files of this folder as far as that is possible without systemd, Docker or Kubernetes running. It needs
# the tools of .ci/tools on the PATH, as .ci/lint provides them.
set -euo pipefail
cd "$(dirname "$0")"
work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT

echo "millrace.service"
# The program may not be installed here.
sed 's|^ExecStart=/usr/local/bin/millrace|ExecStart=/bin/true|' millrace.service > "$work/millrace.service"
systemd-analyze verify "$work/millrace.service"
grep -q '^After=.*time-sync.target' millrace.service || { echo "error: the node starts before the clock" >&2 && exit 1; }

echo "kubernetes.yaml"
kubernetes-validate --strict kubernetes.yaml

echo "envoy-gateway.yaml"
python3 check-patch-policy.py < envoy-gateway.yaml

echo "compose.yaml"
touch "$work/secret" "$work/tokens"
cp compose.yaml "$work/"
builds="$(cd "$work" && docker-compose -f compose.yaml config | grep -c '^ *build:')"
[ "$builds" -eq 1 ] || { echo "error: $builds services build the one image" >&2 && exit 1; }

echo "prometheus.yml, alerts.yaml"
promtool check config --syntax-only prometheus.yml
promtool check rules alerts.yaml
promtool test rules alerts-test.yaml

echo "grafana.json"
python3 -m json.tool grafana.json >/dev/null
