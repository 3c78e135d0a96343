#!/usr/bin/env bash
# Checks the files in cmd/coffer/operator with the programs that read them: the alerts, the
# dashboard's queries and a node's metrics with promtool, the notifications of typical incidents
# with Alertmanager, and compose.yaml with Docker Compose.
#
# A missing promtool or Alertmanager is unpacked from Debian's package into the user's cache directory,
# so no service is installed. A missing Docker Compose comes from conda-forge.
set -euo pipefail
cd "$(dirname "$0")/.."
operator=cmd/coffer/operator
cache=${XDG_CACHE_HOME:-$HOME/.cache}/coffer
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# unpack PACKAGE extracts a Debian package into $work/PACKAGE.
unpack() {
	command -v apt-get >/dev/null || { echo "$1 is missing: install it, or set PROMTOOL and ALERTMANAGER" >&2; exit 1; }
	download() { (cd "$work" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$1"); }
	download "$1" 2>/dev/null || { apt-get -qq update && download "$1"; }
	dpkg -x "$work/$1"_*.deb "$work/$1"
}

PROMTOOL=${PROMTOOL:-$(command -v promtool || echo "$cache/promtool")}
if [ "$PROMTOOL" = "$cache/promtool" ] && [ ! -x "$PROMTOOL" ]; then
	# Debian 13 has a package for promtool. Before that, it was part of the package prometheus.
	apt-cache show prometheus >/dev/null 2>&1 || apt-get -qq update || true
	package=prometheus
	if apt-cache show promtool 2>/dev/null | grep '^Package:' >/dev/null; then package=promtool; fi
	unpack $package
	install -D "$work/$package/usr/bin/promtool" "$PROMTOOL"
fi

ALERTMANAGER=${ALERTMANAGER:-$(command -v prometheus-alertmanager || command -v alertmanager || true)}
if [ -z "$ALERTMANAGER" ]; then
	unpacked=$cache/prometheus-alertmanager
	if [ ! -d "$unpacked" ]; then
		unpack prometheus-alertmanager
		mkdir -p "$cache"
		mv "$work/prometheus-alertmanager" "$unpacked"
	fi
	# Debian's build reads its templates from /usr/share, so it runs in a mount namespace that has them there.
	ALERTMANAGER=$work/alertmanager
	cat >"$ALERTMANAGER" <<-END
		#!/bin/sh
		exec unshare --map-root-user --mount sh -c \\
			'mount --bind "\$0/usr/share" /usr/share && exec "\$0/usr/bin/prometheus-alertmanager" "\$@"' "$unpacked" "\$@"
	END
	chmod +x "$ALERTMANAGER"
fi
export PROMTOOL ALERTMANAGER

"$PROMTOOL" check rules --lint-fatal $operator/alerts.yml

# promtool requires the files that the configuration names to exist.
cp $operator/alerts.yml "$work"
touch "$work/metrics-token"
sed "s:/run/secrets/:$work/:" $operator/prometheus.yml >"$work/prometheus.yml"
"$PROMTOOL" check config "$work/prometheus.yml"

# Without PROMTOOL and ALERTMANAGER, these tests skip the parts that need them.
go test -count=1 -run '^Test(AlertsFire|IncidentsPage|DashboardQueries|MetricsOf)' ./node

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
