#!/usr/bin/env bash
# Checks the files in cmd/coffer/operator with the programs that read them: the alerts, the
# dashboard's queries and a node's metrics with promtool, and compose.yaml with Docker Compose.
#
# A missing promtool is unpacked from Debian's package into the user's cache directory, so no
# service is installed or started. A missing Docker Compose comes from conda-forge.
set -euo pipefail
cd "$(dirname "$0")/.."
operator=cmd/coffer/operator
cache=${XDG_CACHE_HOME:-$HOME/.cache}/coffer
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Debian 13 has a package for promtool. Before that, it was part of the package prometheus.
download() {
	local package=prometheus
	if apt-cache show promtool 2>/dev/null | grep '^Package:' >/dev/null; then package=promtool; fi
	(cd "$work" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$package")
}

PROMTOOL=${PROMTOOL:-$(command -v promtool || echo "$cache/promtool")}
if [ "$PROMTOOL" = "$cache/promtool" ] && [ ! -x "$PROMTOOL" ]; then
	command -v apt-get >/dev/null || { echo "promtool is missing: install it, or set PROMTOOL" >&2; exit 1; }
	download 2>/dev/null || { apt-get -qq update && download; }
	dpkg -x "$work"/*.deb "$work/package"
	install -D "$work/package/usr/bin/promtool" "$PROMTOOL"
fi
export PROMTOOL

"$PROMTOOL" check rules --lint-fatal $operator/alerts.yml

# promtool requires the files that the configuration names to exist.
cp $operator/alerts.yml "$work"
touch "$work/metrics-token"
sed "s:/run/secrets/:$work/:" $operator/prometheus.yml >"$work/prometheus.yml"
"$PROMTOOL" check config "$work/prometheus.yml"

# Without PROMTOOL, these tests skip the parts that need it.
go test -count=1 -run '^Test(AlertsFire|DashboardQueries|MetricsOf)' ./node

if docker compose version >/dev/null 2>&1; then
	compose=(docker compose)
elif [ -x "$cache/compose/bin/docker-compose" ] || { command -v micromamba >/dev/null &&
	micromamba create -y -q -p "$cache/compose" -c conda-forge docker-compose >/dev/null; }; then
	compose=("$cache/compose/bin/docker-compose")
else
	echo "SKIPPED: compose.yaml is not validated, because Docker Compose is missing"
	[ -z "${CI:-}" ] || exit 1
	exit 0
fi
"${compose[@]}" --file $operator/compose.yaml config --quiet
echo "compose.yaml is valid"
