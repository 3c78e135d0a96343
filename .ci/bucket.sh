#!/usr/bin/env bash
# Runs a command beside a SeaweedFS server that listens on loopback and requires authentication:
#
#     bash .ci/bucket.sh COMMAND...
#
# COFFER_TEST_BUCKET gives the command the address of an empty bucket, and COFFER_TEST_BUCKET_CREDENTIALS
# its credentials file. With the suffix -versioned, the address names a second bucket, which has versioning
# enabled. Unless weed is in PATH, micromamba installs it from conda-forge.
set -euo pipefail
version=4.18
: "${1:?usage: bucket.sh COMMAND...}"

if ! weed=$(command -v weed); then
	at=${XDG_CACHE_HOME:-$HOME/.cache}/coffer/seaweedfs-$version
	weed=$at/bin/weed
	if [ ! -x "$weed" ] && ! micromamba create -y -q -p "$at" -c conda-forge "seaweedfs=$version" >/dev/null; then
		echo "SeaweedFS is missing: put its program weed into PATH, or install micromamba" >&2
		exit 1
	fi
fi

dir=$(mktemp -d)
random() { od -An -N16 -tx1 /dev/urandom | tr -d ' \n'; }
key=$(random) secret=$(random) admin=$(random)
(
	umask 077
	printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' "$key" "$secret" >"$dir/credentials"
	# The command is no administrator, for whom SeaweedFS would create a missing bucket.
	cat >"$dir/s3.json" <<-JSON
		{"identities": [
		  {"name": "admin", "actions": ["Admin"], "credentials": [{"accessKey": "admin", "secretKey": "$admin"}]},
		  {"name": "node", "actions": ["Read", "Write", "List"], "credentials": [{"accessKey": "$key", "secretKey": "$secret"}]}]}
	JSON
)

# The server takes eight ports, which lie below those of the testnets.
port=$((10000 + RANDOM % 1000 * 8)) next=0 ports=() sockets=()
for part in s3 master volume filer; do
	ports+=("-$part.port=$((port + next))" "-$part.port.grpc=$((port + next + 1))")
	sockets+=("/tmp/seaweedfs-$part-grpc-$((port + next + 1)).sock") # No flag moves these.
	next=$((next + 2))
done
(cd "$dir" && exec env -i HOME="$dir" "$weed" -logtostderr server -dir="$dir" -ip=127.0.0.1 -ip.bind=127.0.0.1 "${ports[@]}" \
	-master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=256 -volume.max=32 -filer.localSocket="$dir/filer.sock" \
	-s3 -s3.ip.bind=127.0.0.1 -s3.port.iceberg=0 -s3.localSocket="$dir/s3.sock" -s3.config="$dir/s3.json") >"$dir/log" 2>&1 &
server=$!
trap '{ kill -9 $server && wait $server; } 2>/dev/null || true; rm -rf "$dir" "${sockets[@]}"' EXIT

export COFFER_TEST_BUCKET=http://127.0.0.1:$port/coffer COFFER_TEST_BUCKET_CREDENTIALS=$dir/credentials
put() { echo "user = admin:$admin" | curl -K - -sf -m 30 --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -X PUT -o /dev/null "$@"; }
until put "$COFFER_TEST_BUCKET"; do
	if ! kill -0 $server 2>/dev/null || ((++next > 300)); then
		echo "SeaweedFS did not start:" >&2
		tail "$dir/log" >&2
		exit 1
	fi
	sleep 1
done
versioning='<VersioningConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Status>Enabled</Status></VersioningConfiguration>'
hash=$(printf %s "$versioning" | sha256sum | cut -d ' ' -f 1) # Older versions of curl sign this hash but do not send it.
if ! put "$COFFER_TEST_BUCKET-versioned" ||
	! put -H 'Content-Type: application/xml' -H "x-amz-content-sha256: $hash" -d "$versioning" "$COFFER_TEST_BUCKET-versioned?versioning="; then
	echo "SeaweedFS did not create a versioned bucket" >&2
	exit 1
fi
# For about 15 seconds after its election, the master waits for more volume servers and blocks uploads.
sleep 20
"$@"
