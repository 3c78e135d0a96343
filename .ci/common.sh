# What .ci/run and .ci/full share: the Go settings, the installation of tools, and the table of steps.
# Each script defines its steps as functions named step_NAME.

export GOTOOLCHAIN=local COFFER_TOOLCHAIN=local # The second one is for .ci/release.
# The flags match those of a release, so that tests, the linter and releases share what is compiled.
# Tests do not vet, because lint.sh does.
export CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false -ldflags=-w -vet=off'
# A compiler that has one thread and collects no garbage needs a tenth less processor time.
export GOGC=400 GO19CONCURRENTCOMPILATION=0 GOFLAGS+=' "-toolexec=env GOGC=off GOMEMLIMIT=2GiB"'
# Property tests draw the same cases in every run, so that they judge the change.
export RAPID_SEED=1
# Each step selects the quick or the long suite itself.
unset COFFER_LONG
# Timers of the processes that we start may be a millisecond late, so nodes wake less often.
{ echo 1000000 >/proc/self/timerslack_ns; } 2>/dev/null || true

# need PROGRAM PACKAGE... installs Debian packages unless the program is present.
need() {
	command -v "$1" >/dev/null && return
	apt-get -qq update && apt-get -qq install -y --no-install-recommends "${@:2}" >/dev/null && return
	echo "$1 is missing and cannot be installed here: install ${*:2}" >&2
	return 1
}

# The Solana node, the app and several checks run on Node.js.
need_node() { need npm nodejs npm; }

# need_bitcoind sets BITCOIND, the second Bitcoin backend of the tests. Only CI fails without it.
need_bitcoind() {
	[ -z "${BITCOIND:-}" ] || return 0
	if BITCOIND=$(bash .ci/bitcoind.sh "${XDG_CACHE_HOME:-$HOME/.cache}/coffer/bitcoind"); then
		export BITCOIND
		return
	fi
	unset BITCOIND
	echo "bitcoind cannot be installed here" >&2
	[ -z "${CI:-}" ] || return 1
	echo "SKIPPED: the tests run on btcd alone"
}

# need_litecoind installs Debian's litecoind, which the tests find on the PATH. Only CI fails without it.
need_litecoind() {
	need litecoind litecoind && return
	[ -z "${CI:-}" ] || return 1
	echo "SKIPPED: the tests that need litecoind"
}

# long_tests prints the tests of the step long of .ci/run, as a regular expression. They are those that the quick suite
# skips, except the networks of processes, and the series that guard every change of the ledger.
long_tests() {
	{
		git grep -hp 'series\.LongTest(t' -- '*_test.go' ':!testnet/cluster' | sed -n 's/^func \(Test[^(]*\)(.*/\1/p'
		printf '%s\n' TestWholeLedger TestGreedyUser TestUnluckyBorrower TestPaymentsInHostileHistories 'TestCrashC[A-Za-z0-9_]*'
	} | sort -u | paste -sd '|'
}

failures=0 table=

# record NAME RESULT SECONDS adds a row to the table.
record() {
	printf -- '-- %s: %s, %d s\n' "$@"
	table+=$(printf '%-12s %-8s %7d' "$@")$'\n'
}

# run_step NAME runs a step up to its first failing command, and records the result.
# Do not call it in a condition, where bash would ignore failing commands.
run_step() {
	local begun=$SECONDS result=passed
	printf '\n== %s\n' "$1"
	set +e
	(
		set -e
		"step_$1"
	)
	[ $? = 0 ] || result=FAILED failures=$((failures + 1))
	set -e
	record "$1" $result $((SECONDS - begun))
}

print_table() {
	[ -z "$table" ] || printf '\n%-12s %-8s %7s\n%s%-21s %7d\n' step result seconds "$table" total "$SECONDS"
}
trap print_table EXIT
trap 'exit 130' INT
