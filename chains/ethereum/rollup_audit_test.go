package ethereum

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
)

// A round that could not read a token's balances has not covered its blocks.
func TestRollupFindsAnOmittedDepositAfterARefusedBalance(t *testing.T) {
	f := newFollower(t, address.KindOP, 3)
	f.after(0)
	id := f.deposit(t, testToken, keyAddress(2), 100)
	f.noLogs = true
	f.after(untilSafe)
	f.noLogs, f.noTokenState = false, true
	if hasInflow(f.after(untilFinal+auditEvery), id) {
		t.Fatal("the endpoint did not refuse the balance")
	}
	if f.noTokenState = false; !hasInflow(f.after(untilFinal+auditEvery), id) {
		t.Error("the deposit is not found by the next round")
	}
}

// A round may read an address's balance while its sweep is not final yet.
func TestRollupFindsAnOmittedDepositAfterARoundDuringASweep(t *testing.T) {
	f := newFollower(t, address.KindOP, 3)
	f.after(0)
	f.deposit(t, testToken, keyAddress(2), 100)
	f.after(untilFinal + auditEvery)
	f.after(25 * time.Minute)
	sweep, _ := f.spend(t, 2, 0, 100)
	f.plan(sweep)
	f.after(time.Second)
	id := f.deposit(t, testToken, keyAddress(2), 100)
	f.noLogs = true
	f.after(untilSafe)
	f.noLogs = false
	for range 36 {
		if hasInflow(f.after(5*time.Minute), id) {
			return
		}
	}
	t.Error("the deposit is never found")
}

// A member may miss a sweep altogether, while the others sign and settle it.
func TestRollupFindsAnOmittedDepositAfterAnUnseenSweep(t *testing.T) {
	f := newFollower(t, address.KindOP, 3)
	f.deposit(t, testToken, keyAddress(2), 100)
	f.after(untilFinal)
	f.spend(t, 2, 0, 100)
	f.next[keyAddress(2)] = 1
	id := f.deposit(t, testToken, keyAddress(2), 100)
	f.noLogs = true
	f.after(untilSafe)
	if f.noLogs = false; !hasInflow(f.after(untilFinal+auditEvery), id) {
		t.Error("the deposit is not found")
	}
}

// Whether a transfer from before a token's listing is a deposit must not depend on when a member's rounds fall.
func TestRollupMembersAgreeOnANewlyListedToken(t *testing.T) {
	for _, beforeListing := range []time.Duration{untilSafe, untilFinal + auditEvery} {
		f := newFollower(t, address.KindOP, 2)
		delete(f.chain.tokens, testToken)
		f.after(0)
		earlier := f.deposit(t, testToken, keyAddress(1), 100)
		height := f.latest()
		f.after(beforeListing)
		f.chain, f.noLogs = f.adapter(t), true
		later := f.deposit(t, testToken, keyAddress(1), 5)
		f.after(untilSafe)
		f.noLogs = false
		if o := f.after(untilFinal + auditEvery); hasInflow(o, earlier) || !hasInflow(o, later) {
			t.Errorf("listed %s after the transfer: want only the later deposit, saw %+v", beforeListing, o.Inflows)
		}
		var err error
		if f.cursor, err = f.chain.Rescan(f.cursor, height); err != nil || !hasInflow(f.after(0), earlier) {
			t.Errorf("a rescan does not find the earlier transfer: %v", err)
		}
	}
}
