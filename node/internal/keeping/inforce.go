package keeping

import (
	"log/slog"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
)

// planInForce returns the record of the epoch that is active in v, and false if there are no keys yet.
func planInForce(v *ledger.State, self ledger.MemberID) (datadir.InForce, bool) {
	info, ok := v.Infos.Get(v.Epoch().Number)
	f := datadir.InForce{Epoch: v.Epoch().Number, Height: info.Height}
	if v.Epoch().Has(self) {
		f.Shares = ActiveShares(v)
	}
	return f, ok && len(info.Keys) > 0
}

// noteInForce records the active key shares, once per epoch. Replaying the log passes through older epochs, which
// do not overwrite the record.
func (w *Keeper) noteInForce(v *ledger.State) {
	f, ok := planInForce(v, w.Self())
	if !ok || f.Epoch <= w.noted {
		return
	}
	if f.Epoch > datadir.ReadInForce(w.Keys).Epoch {
		if err := w.Keys.Put(datadir.InForceName, ledger.Marshal(f)); err != nil {
			w.Log().Error("cannot record which key shares are active", slog.Uint64("epoch", f.Epoch), slog.Any("err", err))
			return
		}
	}
	w.noted = f.Epoch
}
