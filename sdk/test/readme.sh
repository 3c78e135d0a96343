#!/usr/bin/env bash
# Follows docs/build/README.md in two empty projects below WORK: as written, with viem and the archive, and with ethers and the git
# URL of sdk/README.md. Only the project's name, the repository's URL and the ports are replaced. The example of docs/build/sdk.md
# then repays the loan.
#
#   readme.sh install WORK       installs from a fresh clone of the working tree
#   readme.sh run WORK TESTNET   runs the programs against a running testnet; coffer must be on the PATH
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
work=$2
first_page=docs/build/README.md
guide=docs/build/sdk.md

# block PAGE TEXT prints the page's only code block that contains the text.
block() {
	awk -v text="$2" '
		/^```/ { if (inside && index(code, text)) { printf "%s", code; found++ } inside = !inside; code = ""; next }
		inside { code = code $0 "\n" }
		END { if (found != 1) { print FILENAME " has " found + 0 " code blocks with " text > "/dev/stderr"; exit 1 } }
	' "$root/$1"
}

# follow PAGE TEXT runs that block. Further arguments are pairs of a text and its replacement.
follow() {
	local page=$1 code
	code=$(block "$page" "$2")
	shift 2
	while [ $# -gt 0 ]; do
		[[ $code == *"$1"* ]] || { echo "$page does not contain $1" >&2 && exit 1; }
		code=${code//"$1"/"$2"}
		shift 2
	done
	eval "$code"
}

# Prints a program that defines the variables which the guide assumes, runs its repayment, and waits until no debt is left.
repayment() {
	cat <<-'END'
		import { execFileSync } from 'node:child_process'
		import * as sdk from 'coffer-sdk'
		import { address } from './wallet.mjs'
		const c = await sdk.connect({ nodes: process.env.COFFER_API.split(',') })
		const [{ id }] = await sdk.loansOf(c, address)
		const wallet = {
			send(asset, to, units) {
				const amount = sdk.toDecimal(units, asset.decimals)
				execFileSync('coffer', ['testnet', 'faucet', asset.id, to, amount, '--dir', '../coffer-net'])
				console.log(`Repaid ${amount} ${asset.symbol}`)
			},
		}
	END
	block $guide fullRepay
	cat <<-'END'
		for await (const _ of sdk.watch(c, [`account:${id}`])) {
			if (!(await sdk.account(c, id)).health.positions.some(({ owed }) => Number(owed) > 0)) break
		}
		console.log('Debt: 0 USDT')
	END
}

install() {
	cd "$work"
	if [ "$1" = viem ]; then
		follow $first_page 'npm pack' first-loan viem
		block $first_page "from 'viem" >wallet.mjs
	else
		mkdir ethers && cd ethers
		follow sdk/README.md 'npm install git+' https://github.com/coffer-network/coffer.git "file://$work/origin"
		follow $guide 'npm install ethers'
		block $guide "from 'ethers" >wallet.mjs
	fi
	block sdk/README.md 'pools(c)' >markets.mjs
	block $first_page "action: 'Open loan'" >loan.mjs
	repayment >repay.mjs
	cmp "$root/LICENSE" node_modules/coffer-sdk/LICENSE
	echo 'import "coffer-sdk/wallets"' >unused-entry.mjs
	node unused-entry.mjs
} >/dev/null

run() {
	cd "$work/$1"
	follow $first_page 'export COFFER_API' http://127.0.0.1:7001,http://127.0.0.1:7002 "$api"
	export NODE_OPTIONS="--require ./limit.cjs"
	echo 'setTimeout(() => { throw new Error("the program did not finish in time") }, 400_000).unref()' >limit.cjs
	node markets.mjs >markets
	grep -q usdt.eth markets
	follow $first_page 'node loan.mjs' | sed "s/^/$1: /" | tee output
	grep -q "^$1: Paid 99[0-9][.0-9]* USDT to 0x" output
	node repay.mjs | sed "s/^/$1: /" | tee output
	grep -q "^$1: Repaid 10[0-9][0-9][.0-9]* USDT" output
	grep -q "^$1: Debt: 0 USDT" output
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
	# Step 1 of the first page leaves the binary and the network at these paths.
	ln -sf "$(command -v coffer)" "$work/coffer/coffer"
	ln -sfn "$testnet" "$work/coffer-net"
	both run
	;;
*) echo "usage: readme.sh install WORK, or readme.sh run WORK TESTNET" >&2 && exit 2 ;;
esac
