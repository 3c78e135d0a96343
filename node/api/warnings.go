package api

import (
	"maps"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// evaluationsPerTick bounds the work of one stream to 8 health evaluations a second. A stream
// with the maximum of 64 indebted accounts sees each of them every 8 seconds.
const evaluationsPerTick = 4

// healthWatch follows the warning levels of one stream's accounts. It reads the ledger and
// never changes it, so it works under every rules version.
type healthWatch struct {
	levels client.Levels
	// reportAll also reports the initial level of healthy accounts, from which a client that
	// reconnects learns that a warning has ended.
	reportAll bool
	accounts  []watchedAccount
	next      int // index of the account whose turn it is
}

type watchedAccount struct {
	id     ledger.AccountID
	height uint64 // of the last evaluation
	known  bool   // whether level has been determined
	level  client.Level
	cuts   string // the targets of the pending cuts that were reported

	levelAfterCuts client.Level
}

// newHealthWatch takes the levels as the query has them; "" selects the defaults.
func newHealthWatch(accounts map[ledger.AccountID]bool, levels string) (*healthWatch, error) {
	w := &healthWatch{levels: client.DefaultLevels(), reportAll: levels != ""}
	if levels != "" {
		var err error
		if w.levels, err = client.ParseLevels(levels); err != nil {
			return nil, err
		}
	}
	if len(w.levels) > 0 {
		for _, id := range slices.Sorted(maps.Keys(accounts)) {
			w.accounts = append(w.accounts, watchedAccount{id: id})
		}
	}
	return w, nil
}

// changes evaluates the accounts whose turn it is, and returns a frame for each changed level or cut.
func (w *healthWatch) changes(v view) (frames []client.HealthFrame) {
	for visited, evaluated := 0, 0; visited < len(w.accounts) && evaluated < evaluationsPerTick; visited++ {
		a := &w.accounts[w.next]
		w.next = (w.next + 1) % len(w.accounts)
		if a.height == v.Height {
			continue
		}
		a.height = v.Height
		if !v.indebted(a.id) && a.level == 0 && (a.known || !w.reportAll) && a.cuts == "" && len(v.ThresholdCutsOf(a.id)) == 0 {
			a.known = true
			continue
		}
		evaluated++
		frame, healthFactor, ok := v.healthFrame(a.id)
		if !ok {
			continue
		}
		frame.Level = w.levels.Next(a.level, healthFactor)
		cuts, afterCuts := frame.AfterCuts.Targets(), client.Level(0)
		if h := frame.AfterCuts; h != nil && h.HealthFactor != nil {
			factor, _ := new(big.Int).SetString(*h.HealthFactor, 10)
			afterCuts = w.levels.Next(a.levelAfterCuts, factor)
			h.Level = afterCuts
		}
		switch {
		case !a.known && (w.reportAll || frame.Level != 0 || cuts != ""):
			frame.Change = client.HealthInitial
		case frame.Level.Worse(a.level):
			frame.Change = client.HealthFell
		case a.level.Worse(frame.Level):
			frame.Change = client.HealthRecovered
		case cuts != a.cuts || afterCuts != a.levelAfterCuts:
			frame.Change = client.HealthCut
		}
		a.known, a.level, a.cuts, a.levelAfterCuts = true, frame.Level, cuts, afterCuts
		if frame.Change != "" {
			frames = append(frames, frame)
		}
	}
	return frames
}

func (v view) indebted(id ledger.AccountID) bool {
	a, _ := v.account(id)
	return indebted(a)
}

// healthFrame returns an account's figures. ok is false if it has debt that cannot be valued.
func (v view) healthFrame(id ledger.AccountID) (frame client.HealthFrame, healthFactor *big.Int, ok bool) {
	positions, h := v.PositionOf(id)
	frame = client.HealthFrame{Account: id, LogIndex: v.Height, Time: v.now(), Collateral: h.CollValue.String(), Debt: h.DebtValue.String()}
	frame.AfterCuts = v.afterCuts(id)
	if h.HF == nil {
		return frame, nil, !v.indebted(id)
	}
	exact, shown := h.HF.String(), ledger.DisplayHF(h.HF)
	frame.HealthFactor, frame.HealthFactorShown = &exact, &shown
	if price := v.EscrowLiquidationPrice(id); price != nil {
		frame.LiquidationPrices = []client.LiquidationPrice{{Pool: client.EscrowPool, Price: price.String(), Side: "below"}}
	}
	for _, p := range positions {
		if p.LiquidationPrice != nil {
			side := client.Position{Collateral: p.Collateral.String(), Owed: p.Owed.String()}.LiquidationSide()
			frame.LiquidationPrices = append(frame.LiquidationPrices, client.LiquidationPrice{Pool: p.Pool, Price: p.LiquidationPrice.String(), Side: side})
		}
	}
	healthFactor, ok = new(big.Int).SetString(exact, 10)
	return frame, healthFactor, ok
}

// warn sends the health frames that are due. They carry no id, because they are not replayed.
func (f *follower) warn() error {
	for _, frame := range f.health.changes(f.s.view()) {
		if err := f.send(client.FrameHealth, "", frame); err != nil {
			return err
		}
	}
	return nil
}
