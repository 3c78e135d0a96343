#!/usr/bin/env bash
# Follows sdk/README.md in two empty projects below WORK: with viem and the git URL, and with ethers and the archive.
# Only the repository's URL and the testnet's directory and ports are replaced. It also runs the loan and the repayment of docs/build/sdk.md.
#
#   readme.sh install WORK       installs from a fresh clone of the working tree
#   readme.sh run WORK TESTNET   runs the programs against a running testnet; coffer must be on the PATH
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$2

# Prints the only code block of the README that contains the given text. A second argument names another page.
block() {
	awk -v text="$1" '
		/^```/ { if (inside && index(code, text)) { printf "%s", code; found++ } inside = !inside; code = ""; next }
		inside { code = code $0 "\n" }
		END { if (found != 1) { print FILENAME " has " found + 0 " code blocks with " text > "/dev/stderr"; exit 1 } }
	' "$root/${2:-sdk/README.md}"
}

# Runs the shell block that contains the given text. Further arguments are pairs of a text and its replacement.
follow() {
	local code
	code=$(block "$1")
	shift
	while [ $# -gt 0 ]; do
		[[ $code == *"$1"* ]] || { echo "sdk/README.md no longer contains $1" >&2 && exit 1; }
		code=${code/"$1"/"$2"}
		shift 2
	done
	eval "$code"
}

# Prints the example of docs/build/sdk.md that contains the given text, after the variables that the guide assumes.
guide() {
	cat <<-'END'
		import * as sdk from 'coffer-sdk'
		import { address as to, sign } from './wallet.mjs'
		const c = await sdk.connect({ nodes: process.env.COFFER_API.split(',') })
		const refundTo = 'bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080'
		const send = (asset, address, units) => console.log(`Send ${sdk.toDecimal(units, asset.decimals)} ${asset.symbol} to ${address}`)
		const wallet = { signer: to, sign, send }
	END
	echo "${2:-}"
	block "$1" docs/build/sdk.md
}

install() {
	mkdir "$work/$1" && cd "$work/$1"
	if [ "$1" = viem ]; then
		follow 'npm install git+' https://github.com/coffer-network/coffer.git "file://$work/origin"
	else
		follow 'npm pack'
	fi
	follow "npm install $1"
	block "from '$1" >wallet.mjs
	block '// supply.mjs' >supply.mjs
	block '// borrow.mjs' >borrow.mjs
	block '// repay.mjs' >repay.mjs
	guide "action: 'Open loan'" >guide-loan.mjs
	guide fullRepay 'const [{ id }] = await sdk.loansOf(c, to)' >guide-repay.mjs
	cmp "$root/LICENSE" node_modules/coffer-sdk/LICENSE
	echo 'import "coffer-sdk/wallets"' >unused-entry.mjs
	node unused-entry.mjs
} >/dev/null

run() {
	cd "$work/$1"
	follow 'export COFFER_API' http://127.0.0.1:7001,http://127.0.0.1:7002 "$api"
	export NODE_OPTIONS="--require ./limit.cjs"
	echo 'setTimeout(() => { throw new Error("the program did not finish in time") }, 400_000).unref()' >limit.cjs
	for program in supply borrow repay; do
		[ $program != repay ] || node guide-repay.mjs >guide-repayment
		follow "node $program.mjs" | while read -r word amount asset _ address; do
			[[ $word =~ ^(Send|Supplied|Paid|Debt:)$ ]] || continue
			echo "$1: $word $amount $asset $address" | tee -a output
			# shellcheck disable=SC2088 # The tilde is text of the README.
			[ "$word" != Send ] || follow 'testnet faucet' 'ASSET ADDRESS AMOUNT' "$asset $address $amount" '~/coffer-net' '"$testnet"' >/dev/null
		done
	done
	grep -q "^$1: Paid 99[0-9][.0-9]* USDT 0x" output
	grep -q "^$1: Debt: 0 USDT" output
	# The guide asks for the transfer that has repaid the loan.
	grep -q "^Send 10[0-9][0-9][.0-9]* USDT to $(awk '$2 == "Send" { to = $5 } END { print to }' output)$" guide-repayment
	follow 'export COFFER_API' http://127.0.0.1:7001,http://127.0.0.1:7002 "$api" # This creates a new wallet.
	node guide-loan.mjs | grep '^Collateral address: bcrt1'
}

# Each library gets a process group, so that its programs end with this script.
both() {
	set -m
	trap 'for job in $(jobs -p); do kill -- "-$job"; done 2>/dev/null || true' EXIT
	"$1" viem &
	local first=$!
	"$1" ethers &
	wait $!
	wait $first
	set +m
}

case $1 in
install)
	export npm_config_loglevel=error npm_config_audit=false npm_config_fund=false npm_config_prefer_offline=true
	git init -q "$work/origin"
	git -C "$work/origin" --work-tree "$root" add -A
	git -C "$work/origin" -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm 'Copy the working tree'
	git clone -q "$work/origin" "$work/coffer"
	both install
	diff -r "$work"/{viem,ethers}/node_modules/coffer-sdk/dist
	# The programs must agree with the package's type declarations.
	cd "$work/ethers"
	"$root/sdk/node_modules/.bin/tsc" --noEmit --allowJs --checkJs --module nodenext --target es2022 \
		--types node --typeRoots "$root/sdk/node_modules/@types" ./*.mjs
	;;
run)
	testnet=$3
	api=$(node -p 'JSON.parse(fs.readFileSync(process.argv[1])).api.join()' "$testnet/network.json")
	both run
	;;
*) echo "usage: readme.sh install WORK, or readme.sh run WORK TESTNET" >&2 && exit 2 ;;
esac
