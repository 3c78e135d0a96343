package sim

import (
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const clientCount = 8

// client is somebody with a wallet: even ones have a Bitcoin wallet, odd ones
// an Ethereum wallet. What it knows of the cluster it reads from some member.
type client struct {
	i       int
	key     *secp256k1.PrivateKey
	signer  address.CAIP10
	id      [16]byte
	account ledger.AccountID

	nonce uint64            // of the request under way
	until int               // step until which its answer is waited for
	made  uint64            // destinations
	loans uint64            // simple loans requested
	last  map[string]string // pool → last destination
	sent  [][]byte          // some requests of before, to be sent again
}

func (s *sim) foundClients() {
	for i := range clientCount {
		s.clients = append(s.clients, s.newClient(i))
	}
}

func (s *sim) newClient(i int) *client {
	secret := s.secret("client", uint64(i))
	c := &client{i: i, key: secp256k1.PrivKeyFromBytes(secret[:]), last: map[string]string{}}
	c.signer = s.payee(c, []string{"btc", "usdt.eth"}[i%2])
	c.id = address.AccountID(s.genesis.ClusterName(), c.signer)
	c.account = hex.EncodeToString(c.id[:])
	return c
}

// payee is a fresh address of the client's for a pool's asset. Fresh, so that
// the auditor can tell on the chain alone which request a coin belongs to.
func (s *sim) payee(c *client, pool string) address.CAIP10 {
	secret := s.secret(fmt.Sprintf("payee %d", c.i), c.made)
	c.made++
	if c.made == 1 {
		secret = c.key.Key.Bytes() // the wallet's own address
	}
	pub := secp256k1.PrivKeyFromBytes(secret[:]).PubKey().SerializeCompressed()
	a, _ := s.listing.Asset(pool)
	chain, _ := s.listing.Chain(a.Chain)
	if u := s.utxo(a.Chain); u != nil {
		return caip10(chain.CAIP2, must(address.P2WPKH(u.network, pub)))
	}
	switch a.Chain {
	case ledger.Solana:
		return caip10(solanaCAIP2, address.SolanaAddress(ed25519.NewKeyFromSeed(secret[:]).Public().(ed25519.PublicKey)))
	case ledger.ICP:
		owner := must(address.ICPPrincipalOf(ed25519.NewKeyFromSeed(secret[:]).Public().(ed25519.PublicKey)))
		return caip10(icpCAIP2, address.ICPAccountOf(owner, [32]byte{}).ID)
	}
	return caip10(chain.CAIP2, address.EthereumAddress(must(address.EthereumOf(pub))))
}

var network = must(address.BitcoinNetwork(bitcoinCAIP2[len("bip122:"):]))

func caip10(chain, addr string) address.CAIP10 { return must(address.SplitCAIP10(chain + ":" + addr)) }

// command makes an Intent of a text, signed with a key.
func (c *client) command(text string, key *secp256k1.PrivateKey) []byte {
	in := &ledger.Intent{Scheme: address.SchemeEIP191, Text: text}
	if c.i%2 == 0 {
		in.Scheme = address.SchemeBIP322
		own := must(address.P2WPKH(network, key.PubKey().SerializeCompressed()))
		in.Signature = must(address.SignBIP322Simple(key, network, own, []byte(text)))
	} else {
		in.Signature = address.SignEIP191(key, []byte(text))
	}
	return ledger.Marshal(ledger.Command{Intent: in})
}

func (s *sim) runClients() {
	if s.reference.Epoch().Number == 0 || !s.chance(60) {
		return
	}
	m := s.members[s.rng.IntN(len(s.members))]
	if !m.up || m.state.Epoch().Number == 0 {
		return
	}
	c := s.clients[s.rng.IntN(len(s.clients))]
	acc, ok := m.state.Accounts.Get(c.account)
	if c.until > s.step && acc.Nonce <= c.nonce {
		return
	}
	if !ok {
		c.request(s, acc, address.Command{Action: address.ActionOpenAccount}, nil)
		return
	}
	if len(c.sent) > 0 && s.chance(4) {
		s.submit(c.sent[s.rng.IntN(len(c.sent))]) // a request answered long ago, once more
		return
	}
	switch n := s.rng.IntN(100); {
	case s.rollup != nil && s.chance(12):
		c.returnToken(s, m.state, acc)
	case n < 18 || len(acc.Positions) == 0 && n < 60:
		c.deposit(s, m.state)
	case n < 23:
		c.depositAwkward(s, m.state)
	case n < 35:
		c.borrow(s, m.state, acc)
	case n < 47:
		c.borrowToLimit(s, m.state, acc)
	case n < 62:
		c.withdraw(s, m.state, acc)
	case n < 68:
		c.repay(s, m.state)
	case n < 76:
		c.openLoan(s, m.state)
	case n < 81:
		c.lockBond(s, m.state, acc)
	case n < 88:
		c.claim(s, m.state, acc)
	case n < 92:
		c.cancel(s, m.state, acc)
	default:
		c.bad(s, m.state, acc)
	}
}

// deposit sends coins: mostly useful ones, some below every minimum, some of a
// token that nobody lists.
func (c *client) deposit(s *sim, v *ledger.State) {
	pool := s.pools[s.rng.IntN(len(s.pools))]
	if s.chance(80) {
		pool = s.pools[c.i*len(s.pools)/max(6, len(s.pools))%len(s.pools)] // most have one kind
	}
	amount := s.between(100_000, 100_000_000)
	switch twin(pool) {
	case "usdt.eth":
		amount = s.between(5_000, 80_000) * minUSDT
	case "eth":
		amount = s.between(ether/10, 2*ether)
	case "icp", "ltc", "sol", "usdc.sol":
		amount = int(unitsOf(pool, uint64(s.between(5_000, 80_000)*minUSDT)))
	}
	switch u := s.utxo(pool); {
	case s.chance(8) && u != nil:
		amount = s.between(1, int(u.dust)-1)
	case s.chance(12) && u != nil:
		amount = s.between(100_000, minSats-1) // suspense
	case s.chance(12) && twin(pool) == "eth":
		amount = s.between(1, minWei) // the same, or waits for more
	case s.chance(12) && u == nil:
		amount = s.between(1, 20*minUSDT-1) // suspense, or too little to be swept
	case s.chance(4) && (pool == "eth" || pool == "usdt.eth"):
		if w, ok := v.AddressOf(c.account, ledger.Ethereum, ledger.PurposeSupply); ok {
			s.eth.Deposit(w.Address, "unlisted", fixed.New(uint64(amount)))
		}
		return
	}
	s.deposit(v, c, pool, ledger.PurposeSupply, uint64(amount))
}

// depositAwkward sends up to four amounts to one address at once, so that they share a sweep.
// Each is a single unit, or is at or next to a fee or a minimum.
func (c *client) depositAwkward(s *sim, v *ledger.State) {
	pool := s.pools[s.rng.IntN(len(s.pools))]
	a, isListed := v.Asset(pool)
	if !isListed {
		return
	}
	w, ok := v.AddressOf(c.account, a.Chain, []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay}[s.rng.IntN(2)])
	if !ok {
		return
	}
	p, _ := v.Pools.Get(pool)
	least, _ := v.SweepLeast(w.Address, pool)
	fee, _, _ := v.Quote(pool, w.Address, p.Param.MinWithdraw)
	edges := slices.Clone(chainEdges[pool])
	for _, edge := range []fixed.Int{least, fee, p.Param.MinSupply} {
		if n, ok := edge.Uint64(); ok && n > 1 {
			edges = append(edges, n)
		}
	}
	for range s.between(1, 4) {
		amount := uint64(1)
		if s.chance(65) {
			amount = edges[s.rng.IntN(len(edges))] + uint64(s.between(0, 2)) - 1
		}
		s.send(w.Address, pool, amount)
	}
}

// chainEdges are the fees and minimums that the chains themselves impose, in base units.
var chainEdges = map[string][]uint64{
	"icp": {icpLedgerFee},
	"ltc": {bitcoin.dust, litecoin.dust},
	"sol": {signatureLamports, markerLamports, accountLamports},
}

func (s *sim) deposit(v *ledger.State, c *client, pool string, why ledger.Purpose, amount uint64) {
	a, _ := s.listing.Asset(pool)
	all := v.AddressesOf(c.account, a.Chain, why)
	if len(all) == 0 || !listed(v, pool) {
		return
	}
	s.send(all[s.rep.Deposits%len(all)].Address, pool, amount)
}

// send makes a deposit on the chain of a pool's asset.
func (s *sim) send(to, pool string, amount uint64) {
	a, _ := s.listing.Asset(pool)
	s.rep.Deposits++
	if a.IsNative() {
		s.rep.NativeDeposits++
	}
	if ledger.Numbered(a.Chain) {
		s.rep.NumberedDeposits++
	}
	s.chain(a.Chain).Deposit(to, pool, fixed.New(amount))
}

// microUSD at base prices.
func microUSD(pool string, units uint64) uint64 {
	switch twin(pool) {
	case "btc":
		return units * 500
	case "eth":
		return units / gwei * 3
	case "sol":
		return units * 3 / 20
	case "icp":
		return units / 20
	}
	return units // a stablecoin, or LTC at $100
}

// unitsOf is the other way round.
func unitsOf(pool string, micro uint64) uint64 {
	switch twin(pool) {
	case "btc":
		return micro / 500
	case "eth":
		return min(micro/3, 18*gwei) * gwei // as a word of 64 bits can hold
	case "sol":
		return micro * 20 / 3
	case "icp":
		return micro * 20
	}
	return micro
}

// balances of one account in micro-USD at base prices.
func balances(v *ledger.State, id ledger.AccountID, pool string) (supplied, owed uint64) {
	ps, _ := v.PositionOf(id)
	for _, p := range ps {
		if p.Pool == pool {
			s, _ := p.Collateral.Uint64()
			o, _ := p.Owed.Uint64()
			return microUSD(pool, s), microUSD(pool, o)
		}
	}
	return 0, 0
}

// borrow asks for up to 85 % of what the ratio allows at base prices, or for
// what nobody would be given.
func (c *client) borrow(s *sim, v *ledger.State, acc ledger.Account) {
	pool := s.pools[s.rng.IntN(len(s.pools))]
	var room, owed uint64
	for _, other := range s.pools {
		coll, debt := balances(v, c.account, other)
		owed += debt
		if other != pool {
			room += coll / 10_000 * 6500 / 100 * 85
		}
	}
	if room <= owed {
		room = owed + 1
	}
	amount := (room - owed) * uint64(s.between(1, 60)) / 100
	if s.chance(10) {
		amount = 1_000_000 * minUSDT
	}
	c.payout(s, v, acc, address.ActionBorrow, pool, unitsOf(pool, amount), false)
}

// borrowToLimit asks for the most that the ledger offers, one unit more, or slightly less.
func (c *client) borrowToLimit(s *sim, v *ledger.State, acc ledger.Account) {
	for _, i := range s.rng.Perm(len(s.pools)) {
		pool := s.pools[i]
		if supplied, _ := balances(v, c.account, pool); supplied > 0 || !listed(v, pool) {
			continue // A change of price would move collateral and debt alike.
		}
		if most, ok := v.MaxBorrow(c.account, pool).Uint64(); ok && most > 0 {
			amounts := []uint64{most, most + 1, most - most/1000, most - most/100}
			c.payout(s, v, acc, address.ActionBorrow, pool, amounts[s.rng.IntN(len(amounts))], false)
			return
		}
	}
}

func (c *client) withdraw(s *sim, v *ledger.State, acc ledger.Account) {
	pool := s.pools[s.rng.IntN(len(s.pools))]
	have, _ := balances(v, c.account, pool)
	var owed uint64
	for _, p := range s.pools {
		_, debt := balances(v, c.account, p)
		owed += debt
	}
	if owed > 0 && have > 0 && s.chance(40) { // as much as the debt allows, or one unit more
		if most, ok := v.MaxWithdraw(c.account, pool).Uint64(); ok && most > 0 {
			c.payout(s, v, acc, address.ActionWithdraw, pool, most+uint64(s.between(0, 1)), false)
			return
		}
	}
	if owed > 0 { // with debt: no more than leaves the gates at base prices far away
		have -= min(have, 2*owed)
	}
	amount := unitsOf(pool, have*uint64(s.between(1, 110))/100)
	if pool == "btc" {
		if s.chance(60) && amount > ledger.BoostLimit { // the pool's tier, and what lies just above it
			amount = uint64(s.between(boostSats, ledger.BoostLimit+1_000))
		}
	}
	if pool == litecoin.name && have > 0 && s.chance(50) {
		amount = s.utxo(pool).nearDust(s, v, s.payee(c, pool).Address)
	}
	c.payout(s, v, acc, address.ActionWithdraw, pool, amount, owed == 0 && s.chance(15))
}

func (c *client) repay(s *sim, v *ledger.State) {
	for _, pool := range s.pools {
		_, owed := balances(v, c.account, pool)
		micro := owed * uint64(s.between(10, 130)) / 100
		if micro > 75_000_000 {
			s.deposit(v, c, pool, ledger.PurposeRepay, unitsOf(pool, micro))
			return
		}
	}
}

func (c *client) claim(s *sim, v *ledger.State, acc ledger.Account) {
	for _, pool := range s.pools {
		if e, ok := v.Suspense.Get(c.account + "/" + pool); ok {
			n, _ := e.Amount.Uint64()
			c.payout(s, v, acc, address.ActionClaim, pool, n, false)
			return
		}
	}
}

func (c *client) cancel(s *sim, v *ledger.State, acc ledger.Account) {
	for id := range v.Queue.All() {
		if o, _ := v.Outflows.Get(id); o.Account == c.account {
			c.request(s, acc, address.Command{Action: address.ActionCancelOutflow, Outflow: id}, nil)
			return
		}
	}
}

// payout asks for coins at an address, mostly a fresh one, which on Ethereum
// sometimes refuses them.
func (c *client) payout(s *sim, v *ledger.State, acc ledger.Account, action, pool string, amount uint64, all bool) {
	if amount == 0 || !listed(v, pool) {
		return
	}
	g := v.Grammar()
	asset, _ := s.listing.Asset(pool)
	cmd := address.Command{Action: action, Pool: pool, To: s.payee(c, pool), Amount: g.Amount(pool, fmt.Sprint(amount))}
	if last, ok := c.last[pool]; ok && s.chance(15) {
		cmd.To.Address = last
	} else if ledger.IsEVM(asset.Chain) && s.chance(8) && !s.plainPayees {
		s.fake(asset.Chain).Revert(cmd.To.Address)
	} else if twin(pool) == "usdt.eth" && (s.trouble(max(6, s.cfg.votes)) || s.rep.Holds == 0 && s.trouble(95)) {
		s.fake(asset.Chain).Mute(cmd.To.Address, true)
	}
	c.last[pool] = cmd.To.Address
	if all {
		cmd.Amount = g.MaxAmount(pool)
	}
	_, most, code := v.Quote(pool, cmd.To.Address, fixed.New(amount))
	if code != ledger.OK {
		return
	}
	cmd.MaxFee = g.Amount(pool, most.String())
	if s.trouble(5) {
		cmd.MaxFee = g.Amount(pool, "1")
	}
	c.request(s, acc, cmd, &ask{
		account: c.account, pool: pool, to: cmd.To.Address, gross: fixed.New(amount), all: all || action == address.ActionClaim,
		fee: fixed.MustParse(cmd.MaxFee.Units),
	})
}

// request signs and sends. What it asks for is told to the auditor before the
// cluster hears of it.
func (c *client) request(s *sim, acc ledger.Account, cmd address.Command, asked *ask) {
	raw := c.command(c.text(s, acc, cmd), c.key)
	if asked != nil {
		s.auditor.asked(*asked)
	}
	c.nonce, c.until = acc.Nonce, s.step+40
	if c.sent = append(c.sent, raw); len(c.sent) > 6 {
		c.sent = c.sent[1:]
	}
	s.submit(raw)
}

func (c *client) text(s *sim, acc ledger.Account, cmd address.Command) string {
	cmd.Account, cmd.Signer, cmd.Nonce = cmp.Or(cmd.Account, c.id), c.signer, cmd.Nonce+acc.Nonce
	if cmd.Cluster == "" {
		cmd.Cluster = s.genesis.ClusterName()
	}
	if cmd.Expires == 0 {
		cmd.Expires = int64(s.now/1000) + 100
	}
	return s.reference.Grammar().Render(&cmd)
}

// bad is what must be refused whenever it comes. None of it would be refused
// for another reason alone.
func (c *client) bad(s *sim, v *ledger.State, acc ledger.Account) {
	g := v.Grammar()
	pool := s.anyUTXO(v).name
	cmd := address.Command{Action: address.ActionWithdraw, Pool: pool, To: s.payee(c, pool), Amount: g.Amount(pool, fmt.Sprint(minSats)), MaxFee: g.Amount(pool, "20000")}
	key, spoil := c.key, func(text string) string { return text }
	switch s.rng.IntN(9 + 4*(len(s.utxos)-1)) {
	case 0:
		other := s.secret("thief", uint64(s.step))
		key = secp256k1.PrivKeyFromBytes(other[:])
	case 1:
		cmd.Nonce = 1 << 40
	case 2:
		cmd.Cluster = "sim/00000000000000000000000000000000"
	case 3:
		cmd.Expires = int64(startMillis/1000) - 1
	case 4:
		cmd.Expires = int64(s.now/1000) + 1_000_000
	case 5:
		spoil = func(text string) string { return text + " " }
	case 6:
		if w, ok := v.Vault(pool, address.RoleMinter); ok {
			cmd.To.Address = w.Address
		}
	case 7:
		cmd.Amount = g.Amount(pool, "0")
	case 8:
		cmd.Amount = g.Amount(pool, "900000000000000")
	default: // an address of the other UTXO chain, under either chain's ID
		other := s.payee(c, map[string]string{bitcoin.name: litecoin.name, litecoin.name: bitcoin.name}[pool])
		if cmd.To.Address = other.Address; s.chance(50) {
			cmd.To = other
		}
	}
	raw := c.command(spoil(c.text(s, acc, cmd)), key)
	s.auditor.bad[hashOf(raw)] = true
	s.submit(raw)
}

// falseInflow is a deposit that nobody made, at an address of ours.
func (s *sim) falseInflow(v *ledger.State, n uint64) ledger.InflowFact {
	c := s.clients[int(n)%len(s.clients)]
	chain := s.anyUTXO(v).name
	f := ledger.InflowFact{Chain: chain, ID: address.OnNetwork(chain, "none:0"), Asset: chain, Amount: fixed.New(100_000_000), Height: 1, Block: "none"}
	if w, ok := v.AddressOf(c.account, chain, ledger.PurposeSupply); ok {
		f.Address = w.Address
	}
	return f
}
