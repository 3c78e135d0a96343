package bitcoin

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"sync"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"golang.org/x/crypto/ripemd160"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
)

// filterBits: 2 MB, which stays in a processor's cache while the set of a
// million does not. It spares 15 of 16 look-ups there, and more with fewer.
const filterBits = 24

// head names an address: the key hash of a P2WPKH one, or the first bytes of the key that a
// P2TR one shows.
type head [20]byte

// programs are the heads of all watched addresses, kept between steps: a
// block has ten thousand outputs and nearly none is ours, so each must be
// dismissed by one look-up of its bytes. It only sorts out. What it lets
// through is asked of the view, which knows what is not watched any more.
type programs struct {
	mu   sync.RWMutex
	set  map[head]struct{}
	rest map[head][12]byte // of the keys that P2TR addresses show
	some []uint64          // a bit for the first filterBits of each in set
	upto uint64            // numbers entered
	last uint64            // the highest entered that is an address here,
	addr string            // and its address
}

// update enters what was registered since the last one.
func (p *programs) update(network string, w chains.Watched) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if w == nil {
		return
	}
	n := w.Registered()
	if p.set == nil || !p.sameLedger(w, n) {
		p.some = make([]uint64, 1<<filterBits/64)
		p.set, p.upto, p.last, p.addr = make(map[head]struct{}, n), 0, 0, ""
		p.rest = map[head][12]byte{}
	}
	for ; p.upto < n; p.upto++ {
		addr, ok := w.Number(p.upto)
		if !ok {
			continue
		}
		if program := programOf(network, addr); len(program) >= len(head{}) {
			h := head(program)
			p.set[h] = struct{}{}
			if len(program) == taprootKey {
				p.rest[h] = [12]byte(program[len(h):])
			}
			word, bit := filterBit(h)
			p.some[word] |= bit
			p.last, p.addr = p.upto, addr
		}
	}
}

// recheck makes the next update enter the newest numbers again, because a rewind may give uncertified
// numbers to other addresses.
func (p *programs) recheck(uncertified uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.upto -= min(p.upto, uncertified)
}

// sameLedger: numbers never become another address's, so a view that has
// another one at ours is of another ledger.
func (p *programs) sameLedger(w chains.Watched, n uint64) bool {
	if p.addr == "" || p.last >= n {
		return true // nothing entered yet, or a ledger that is behind
	}
	addr, ok := w.Number(p.last)
	return !ok || addr == p.addr
}

// scriptOf is the output script of a watched address.
func (p *programs) scriptOf(h head) []byte {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if rest, ok := p.rest[h]; ok {
		return slices.Concat([]byte{txscript.OP_1, txscript.OP_DATA_32}, h[:], rest[:])
	}
	return keyHashScript(h)
}

func keyHashScript(h head) []byte { return append([]byte{txscript.OP_0, txscript.OP_DATA_20}, h[:]...) }

func (p *programs) has(program head) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.some == nil {
		return false
	}
	if word, bit := filterBit(program); p.some[word]&bit == 0 {
		return false
	}
	_, ok := p.set[program]
	return ok
}

// filterBit is where a head is in the filter. It is random already.
func filterBit(program head) (word uint32, bit uint64) {
	n := binary.BigEndian.Uint32(program[:4]) >> (32 - filterBits)
	return n / 64, 1 << (n % 64)
}

// spender returns the key hash of an input that may be of a P2WPKH coin: such a one
// shows its key, and the block's witness commitment vouches for that. So it is known
// before its coin is. What spends a P2TR coin shows no key.
func spender(in *wire.TxIn) (hash head, ok bool) {
	if len(in.SignatureScript) != 0 || len(in.Witness) != 2 || len(in.Witness[1]) != 33 {
		return hash, false
	}
	sum := sha256.Sum256(in.Witness[1])
	h := ripemd160.New()
	h.Write(sum[:])
	h.Sum(hash[:0])
	return hash, true
}

// bech32 is its alphabet's values, as the text is decoded a million times when
// a node starts. No checksum: the ledger made the address.
var bech32 = func() (t [256]byte) {
	for i := range t {
		t[i] = 0xff
	}
	for i, c := range []byte("qpzry9x8gf2tvdw0s3jn54khce6mua7l") {
		t[c] = byte(i)
	}
	return t
}()

const taprootKey = 32 // bytes that a P2TR output shows

// programOf is what an address in canonical text names: the key hash of a P2WPKH one, or the key
// of a P2TR one. Empty: it is neither, so nothing that is credited can be paid to it.
func programOf(network, addr string) []byte {
	const version, sum = 1, 6
	i := strings.LastIndexByte(addr, '1')
	data := len(addr) - (i + 1 + version + sum)
	if i < 0 || !(data == 32 && addr[i+1] == 'q' || data == 52 && addr[i+1] == 'p') {
		script, err := address.ScriptOf(network, addr)
		if err != nil {
			return nil
		}
		if _, native, ok := program(script); !ok || !native {
			return nil
		}
		return script[2:]
	}
	var bits, n uint
	out := make([]byte, 0, taprootKey)
	for _, c := range []byte(addr[i+2 : i+2+data]) {
		if bech32[c] == 0xff {
			return nil
		}
		bits, n = bits<<5|uint(bech32[c]), n+5
		if n >= 8 {
			n -= 8
			out = append(out, byte(bits>>n))
		}
	}
	return out
}

// program is the head of whom an output pays; native: as P2WPKH or P2TR, the only forms
// that are credited (spec: outflows B4), else as P2PKH.
func program(script []byte) (hash head, native, ok bool) {
	switch {
	case len(script) == 2+taprootKey && script[0] == txscript.OP_1 && script[1] == txscript.OP_DATA_32:
		return head(script[2:]), true, true
	case len(script) == 22 && script[0] == txscript.OP_0 && script[1] == txscript.OP_DATA_20:
		return head(script[2:]), true, true
	case len(script) == 25 && script[0] == txscript.OP_DUP && script[1] == txscript.OP_HASH160 &&
		script[2] == txscript.OP_DATA_20 && script[23] == txscript.OP_EQUALVERIFY && script[24] == txscript.OP_CHECKSIG:
		return head(script[3:23]), false, true
	}
	return hash, false, false
}
