package api

import (
	"cmp"
	"context"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/danielgtaylor/huma/v2"
)

// maxFinds bounds an answer, and what is read for it: every lookup below is by
// key, or reads a small bounded list.
const maxFinds = 16

// maxDepositsRead bounds the archived deposits of one transaction from which a search picks its results.
const maxDepositsRead = 256

func (s *server) searches(api huma.API) {
	route(s, api, "search", "/v1/search", "Search by address, transaction ID, request ID, account ID, payout number or member name", s.search)
	route(s, api, "get-wallet", "/v1/wallets/{wallet}", "List a wallet's accounts, simple loans and escrow loans", s.wallet)
}

type searchInput struct {
	ReadInput
	Q string `query:"q" required:"true" minLength:"1" maxLength:"512" doc:"An address (plain or CAIP-10), transaction ID, Solana signature, ICP block index, block explorer URL, request ID, account ID, payout number or member name."`
}

func (s *server) search(ctx context.Context, v view, in *searchInput) (*client.Finds, error) {
	out := &client.Finds{Finds: []client.Find{}}
	q := typed.Reference(in.Q)
	add := func(f client.Find) {
		if len(out.Finds) < maxFinds && !slices.Contains(out.Finds, f) {
			out.Finds = append(out.Finds, f)
		}
	}
	if id, err := client.AccountID(q); err == nil {
		if _, ok := v.account(id); ok {
			add(client.Find{Kind: "account", ID: id, Account: id})
		}
	}
	var unread error // why an empty answer would be unreliable; what was found stands without the archive and the history
	if n, err := typed.Number(q, "outflow"); err == nil {
		o, ok, err := s.records(v).payout(n)
		if unread = err; ok {
			add(client.Find{Kind: "outflow", ID: strconv.FormatUint(n, 10), Account: ownerOf(o)})
		}
	}
	if strings.HasPrefix(strings.ToLower(q), "liquidation") { // as a list of activities names it
		if n, err := typed.Number(q, "liquidation"); err == nil {
			if r, err := s.findLiquidation(n); err == nil {
				add(client.Find{Kind: "liquidation", ID: strconv.FormatUint(n, 10), Account: r.Borrower})
			}
		}
	}
	for _, m := range v.Epoch().Members {
		if strings.EqualFold(m.Name, q) || strings.EqualFold(m.ID.String(), strings.TrimPrefix(q, "0x")) {
			add(client.Find{Kind: "member", ID: m.Name})
		}
	}
	v.findAddress(q, add)
	for _, name := range v.spellings(q) {
		v.findEscrows(name, add)
		unread = cmp.Or(unread, s.findHash(v, name, add))
	}
	if len(out.Finds) == 0 {
		f, ok, err := s.findEther(ctx, v, q)
		if !ok {
			return out, cmp.Or(unread, err)
		}
		add(f)
	}
	return out, nil
}

// spellings are the ids under which a transaction or deposit that a user typed may be known.
func (v view) spellings(q string) []string {
	var tokens []string
	for _, a := range v.Assets {
		tokens = append(tokens, a.Token)
	}
	if index, deposits, ok := typed.Block(q, tokens...); ok {
		return append(deposits, index)
	}
	return v.depositIDs(q)
}

// depositIDs is typed.Names for a cluster's networks. A deposit that is named without a network may be on any.
func (v view) depositIDs(text string) (ids []string) {
	for _, id := range typed.Names(text) {
		if strings.ContainsAny(id, ":@") {
			ids = append(ids, v.onEveryNetwork(id)...)
		} else {
			ids = append(ids, id)
		}
	}
	return ids
}

// findAddress: one of ours, or a wallet that controls an account.
func (v view) findAddress(q string, add func(client.Find)) {
	signing := v.signingChains()
	for _, a := range typed.Addresses(q, signing...) {
		for _, c := range v.Chains {
			switch w, ok := v.WatchedAt(c.Name, a.Address); {
			case !ok || c.CAIP2 != a.Chain():
			case w.Purpose == ledger.PurposeEscrow:
				if e, ok := v.EscrowAt(a.Address); ok {
					add(foundEscrow(e.ID()))
				}
			default:
				add(client.Find{Kind: "address", ID: a.Address, Account: w.Account, Chain: c.Name, Purpose: purposeWord(w.Purpose), Retired: v.Retired(w.Key)})
			}
		}
		accounts := v.accountsOf(a)
		for _, id := range accounts {
			add(client.Find{Kind: "wallet", ID: a.String(), Account: id})
		}
		if len(accounts) > 0 {
			continue // Released clients take a wallet for its account only if that is the sole result.
		}
		for _, id := range v.loansOf(a, address.LoanID) {
			add(client.Find{Kind: "loan", ID: id, Account: id, Wallet: a.String()})
		}
		for _, id := range v.loansOf(a, address.EscrowID) {
			add(client.Find{Kind: kindEscrow, ID: id, Account: id, Wallet: a.String()})
		}
	}
}

// accountsOf are the accounts that a wallet controls: the one it was linked to, and
// then the one it opened. Whoever opened a second, empty one is shown both.
func (v view) accountsOf(wallet address.CAIP10) (ids []ledger.AccountID) {
	linked, _ := v.Linked.Get(wallet.String())
	own := address.AccountID(v.ClusterName(), wallet)
	for _, id := range []ledger.AccountID{linked, hex.EncodeToString(own[:])} {
		if a, ok := v.account(id); ok && slices.Contains(a.Wallets, wallet.String()) && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// findHash: a request's text, or a deposit or payout by its transaction or its own id.
func (s *server) findHash(v view, q string, add func(client.Find)) error {
	in, ok, gap := s.records(v).deposit(q)
	if ok {
		add(client.Find{Kind: "inflow", ID: q, Account: in.Account, Chain: in.Chain})
		return nil
	}
	raw, err := hex.DecodeString(strings.TrimPrefix(q, "0x"))
	hash := err == nil && len(raw) == len(ledger.Hash{})
	if hash {
		s.findRequest(ledger.Hash(raw), add)
	}
	_, _, block := typed.Block(q)
	key := history.ByTx(q)
	switch {
	case strings.ContainsAny(q, ":@/"): // a deposit that the ledger has forgotten
		key = history.ByInflow(q)
	case hash || block || typed.IsSolanaSignature(q):
		gap = cmp.Or(gap, s.records(v).findDeposits(q, add))
		s.findSent(v, q, add)
	default:
		return gap
	}
	rs, err := s.history.Find(key, 0, maxFinds)
	if err != nil {
		return s.noHistory(err)
	}
	var payouts []uint64
	for _, r := range rs {
		for _, e := range r.Entries {
			switch {
			case e.TxID == q && (e.Event.Name == ledger.EventEscrowSeized || e.Event.Name == ledger.EventEscrowCoin):
				add(foundEscrow(e.Event.Account))
			case e.TxID == q && e.Event.Outflow != 0:
				payouts = append(payouts, e.Event.Outflow)
				o, _, _ := s.records(v).payout(e.Event.Outflow) // Only the payout names the account of a return.
				add(client.Find{Kind: "outflow", ID: strconv.FormatUint(e.Event.Outflow, 10), Account: cmp.Or(e.Event.Account, ownerOf(o))})
			case e.Inflow == q || ledger.DepositTransaction(e.Inflow) == q:
				a, _ := v.Asset(e.Event.Asset)
				add(client.Find{Kind: "inflow", ID: e.Inflow, Account: e.Event.Account, Chain: a.Chain})
			}
		}
	}
	if len(payouts) == 0 { // A member's history begins when it joined.
		gap = cmp.Or(gap, s.records(v).findArchivedPayouts(q, add))
	}
	s.findSighted(v, q, add)
	return gap
}

func (r records) findArchivedPayouts(txid string, add func(client.Find)) error {
	n := 0
	for o, err := range r.archived.PayoutsIn(txid) {
		if n++; err != nil || n > maxFinds {
			return err
		}
		add(client.Find{Kind: "outflow", ID: strconv.FormatUint(o.ID, 10), Account: ownerOf(o)})
	}
	return nil
}

func (s *server) findRequest(id ledger.Hash, add func(client.Find)) {
	if r, ok := s.history.Request(id); ok {
		add(client.Find{Kind: "request", ID: hexOf(id[:]), Account: r.Account})
	} else if w, ok := s.posted.find(id); ok {
		add(client.Find{Kind: "request", ID: hexOf(id[:]), Account: w.account})
	}
}

// findDeposits finds the deposits of a transaction, in the order of their IDs.
func (r records) findDeposits(txid string, add func(client.Find)) (gap error) {
	var found []ledger.Inflow
	for _, prefix := range append(r.onEveryNetwork(txid+":"), txid+"/") {
		n := 0
		for id, in := range r.Inflows.From(prefix) {
			if n++; !strings.HasPrefix(id, prefix) || n > maxFinds {
				break
			}
			found = append(found, in)
		}
	}
	for in, err := range r.archived.DepositsIn(txid) {
		if gap = err; err != nil || len(found) >= maxDepositsRead {
			break
		}
		if strings.HasPrefix(strings.TrimPrefix(in.ID, address.OnNetwork(in.Chain, "")), txid) { // A block's index is the transaction of a deposit of every token.
			found = append(found, in)
		}
	}
	slices.SortFunc(found, func(a, b ledger.Inflow) int { return cmp.Compare(a.ID, b.ID) })
	for _, in := range found {
		add(client.Find{Kind: "inflow", ID: in.ID, Account: in.Account, Chain: in.Chain})
	}
	return gap
}

// findSent finds payouts by a transaction that this node broadcast. A wallet shows it before it
// is final, which is when the ledger learns its id. Only open batches are read.
func (s *server) findSent(v view, txid string, add func(client.Find)) {
	for id := range v.Live.All() {
		if !slices.ContainsFunc(s.b.Sent(id), func(t client.SentTransaction) bool { return t.TxID == txid }) {
			continue
		}
		b, _ := v.Batches.Get(id)
		for _, n := range b.Outflows {
			o, _ := v.Outflows.Get(n)
			add(client.Find{Kind: "outflow", ID: strconv.FormatUint(n, 10), Account: ownerOf(o)})
		}
	}
}

// findSighted finds what only this node saw: deposits that are not counted yet, and transfers
// that never will be.
func (s *server) findSighted(v view, q string, add func(client.Find)) {
	for _, x := range s.b.SightingsOf(q) {
		w, ok := v.WatchedAt(x.Chain, x.Address)
		switch {
		case w.Purpose == ledger.PurposeEscrow:
			add(foundEscrow(w.Escrow))
		case !ok || w.Account == "":
		case x.Ignored != "":
			add(client.Find{Kind: "ignored", ID: x.TxID, Account: w.Account, Chain: x.Chain, Detail: x.Ignored})
		default:
			add(client.Find{Kind: "inflow", ID: x.TxID, Account: w.Account, Chain: x.Chain})
		}
	}
}

// findEther: a deposit of ether by its transaction. The ledger knows such deposits by the
// balance that they left, so the chain says whom the transaction paid and when.
func (s *server) findEther(ctx context.Context, v view, q string) (f client.Find, ok bool, err error) {
	txid := txID(ledger.Ethereum, q)
	if raw, err := typed.Hex(txid, len(ledger.Hash{})); err != nil || txid != "0x"+hex.EncodeToString(raw) {
		return f, false, nil
	}
	for _, c := range v.Chains {
		if !ledger.IsEVM(c.Name) {
			continue
		}
		if f, ok, err = s.findEtherOn(ctx, v, c.Name, txid); ok || err != nil {
			break
		}
	}
	return f, ok, err
}

func (s *server) findEtherOn(ctx context.Context, v view, chain, txid string) (f client.Find, ok bool, err error) {
	to, height, err := s.b.PaidToOn(ctx, chain, txid)
	if err != nil {
		s.log.Debug("api: transaction lookup failed", "chain", chain, "txid", txid, "err", err)
		return f, false, nil
	}
	w, ok := v.Watched.Get(chain + "/" + to)
	if !ok || w.Account == "" {
		return f, false, nil
	}
	f = client.Find{Kind: "address", ID: to, Account: w.Account, Chain: chain, Purpose: purposeWord(w.Purpose), Retired: v.Retired(w.Key)}
	counted := uint64(math.MaxUint64) // the first balance that it is in
	name := address.OnNetwork(chain, to)
	for id, in := range v.Inflows.From(name + "@") {
		if in.Address != to || !strings.HasPrefix(id, name+"@") {
			break
		}
		if in.Height >= height && in.Height < counted {
			counted = in.Height
			f = client.Find{Kind: "inflow", ID: id, Account: in.Account, Chain: in.Chain}
		}
	}
	for in, err := range s.records(v).archived.DepositsAt(name, height) {
		if err != nil && v.mayHaveArchivedEther(chain, to, height, counted) {
			return f, false, err
		}
		if err == nil && in.Height < counted {
			f = client.Find{Kind: "inflow", ID: in.ID, Account: in.Account, Chain: in.Chain}
		}
		break
	}
	return f, true, nil
}

// maxHeightsProbed bounds the tombstones that one search looks up. It is more than a day of Ethereum's blocks.
const maxHeightsProbed = 8192

// mayHaveArchivedEther reports whether a deposit that is not in the state may have been counted at an address,
// from one height up to but not including another. Every archived deposit has a tombstone.
func (v view) mayHaveArchivedEther(chain, to string, from, below uint64) bool {
	tip, _ := v.Tips.Get(chain)
	for height := from; height < below && height <= tip.Height; height++ {
		if height-from == maxHeightsProbed || v.Counted(ledger.NativeIDOn(chain, to, height)) {
			return true
		}
	}
	return false
}

// The ID of a simple loan follows from its signer and nonce, and clients use the lowest free
// nonce. The ledger prunes finished loans, so the nonces in use have gaps.
const (
	// maxLoanGap is the number of consecutive unused nonces that ends the search.
	maxLoanGap = 1024
	// maxLoanNonce bounds the hashes and lookups of one search to a few milliseconds.
	maxLoanNonce = 8192
)

type walletInput struct {
	ReadInput
	Wallet string `path:"wallet" maxLength:"512" doc:"The wallet's address, in CAIP-10 form."`
}

func (s *server) wallet(_ context.Context, v view, in *walletInput) (*client.WalletAccounts, error) {
	wallet, err := v.walletAddress(in.Wallet)
	if err != nil {
		return nil, s.problem(ledger.Malformed, "wallet: "+err.Error())
	}
	return &client.WalletAccounts{
		Wallet:   wallet.String(),
		Accounts: append([]string{}, v.accountsOf(wallet)...),
		Loans:    append([]string{}, v.loansOf(wallet, address.LoanID)...),
		Escrows:  v.loansOf(wallet, address.EscrowID),
	}, nil
}

// loansOf returns the accounts of one kind of loan that a wallet signed, in the order of their
// nonces. It includes accounts that received coins after their loan was pruned.
func (v view) loansOf(wallet address.CAIP10, idOf func(cluster string, signer address.CAIP10, nonce uint64) [16]byte) (ids []ledger.AccountID) {
	cluster := v.ClusterName()
	for nonce, gap := uint64(0), 0; nonce < maxLoanNonce && gap < maxLoanGap; nonce++ {
		raw := idOf(cluster, wallet, nonce)
		id := hex.EncodeToString(raw[:])
		gap++
		if _, ok := v.account(id); ok {
			ids, gap = append(ids, id), 0
		}
	}
	return ids
}
