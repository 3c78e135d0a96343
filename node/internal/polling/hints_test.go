package polling

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

func tell(t *testing.T, now time.Time, from *Hints, sender byte, to *Hints) {
	t.Helper()
	body := from.Announcement(now)
	if body == nil {
		return
	}
	if err := to.Hear(now, ledger.MemberID{sender}, body); err != nil || len(body) > p2p.MaxGossip {
		t.Fatalf("an announcement of %d bytes: %v", len(body), err)
	}
}

func TestFloodsDoNotDisplaceOtherHints(t *testing.T) {
	var honest, flooded, receiver Hints
	const read, deposited = 100_001, 100_002
	honest.HandedOut(start, "user", idOf(read))
	honest.Sighted(start, "sol", []ledger.AccountID{idOf(deposited)})
	now := start.Add(time.Second)
	for i := range 1_000 {
		honest.HandedOut(now, "flooder", idOf(i))
		flooded.HandedOut(now, fmt.Sprint("caller ", i), idOf(1_000+i))
	}
	if len(flooded.callers) > maxCallers || len(honest.callers["flooder"]) > maxHints {
		t.Errorf("%d callers and %d accounts are kept", len(flooded.callers), len(honest.callers["flooder"]))
	}
	tell(t, now, &flooded, 1, &receiver)
	tell(t, now, &honest, 2, &receiver)
	all, fresh := receiver.accounts(now)
	if first := all[:activePlaces(0)]; !fresh || !slices.Contains(first, idOf(read)) || !slices.Contains(first, idOf(deposited)) {
		t.Errorf("the first places go to %v", first)
	}
}

func TestHintsExpire(t *testing.T) {
	var sender, receiver Hints
	sender.HandedOut(start, "user", idOf(1))
	announcements := 0
	for since := time.Duration(0); since < activeFor+time.Minute; since += time.Second {
		now, before := start.Add(since), sender.announcedAt
		if tell(t, now, &sender, 1, &receiver); sender.announcedAt != before {
			announcements++
		}
		if all, fresh := receiver.accounts(now); (len(all) == 1) != (since < activeFor) || fresh != (since < quickFor) {
			t.Fatalf("after %s: %v, fresh %t", since, all, fresh)
		}
	}
	if announcements > int(activeFor/announceEvery)+2 {
		t.Errorf("%d announcements", announcements)
	}
	now := start.Add(time.Hour)
	sender.HandedOut(now, "user", idOf(1))
	tell(t, now, &sender, 1, &receiver)
	if all, _ := receiver.accounts(now.Add(heardFor)); len(all) != 0 {
		t.Errorf("a silent peer's hints are kept: %v", all)
	}
}

func TestMalformedAnnouncementsAreRejected(t *testing.T) {
	for _, body := range [][]byte{nil, []byte("garbage"), ledger.Marshal(announcement{Accounts: make([][16]byte, maxHints+1)})} {
		if err := new(Hints).Hear(start, ledger.MemberID{1}, body); err == nil {
			t.Errorf("%d bytes are accepted", len(body))
		}
	}
}
