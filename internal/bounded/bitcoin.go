package bounded

// The decoder of btcd allocates for the counts that it reads, so that nine bytes can take 85 MB. It
// also panics on more than 4 MiB of scripts. The functions below must accept the bytes first.

// maxBitcoinBytes is the size of the largest valid block (BIP 141).
const maxBitcoinBytes = 4_000_000

// IsBitcoinTx reports whether b is one transaction that contains everything it announces.
// It may have witnesses only if witness is set.
func IsBitcoinTx(b []byte, witness bool) bool {
	s := bitcoinScanner{rest: b, failed: len(b) > maxBitcoinBytes}
	s.tx(witness)
	return !s.failed && len(s.rest) == 0
}

// IsBitcoinBlock is IsBitcoinTx for a block.
func IsBitcoinBlock(b []byte) bool {
	s := bitcoinScanner{rest: b, failed: len(b) > maxBitcoinBytes}
	s.block()
	return !s.failed && len(s.rest) == 0
}

// HasMWEB reports whether a transaction of a block has the flag with which Litecoin announces MWEB data.
func HasMWEB(b []byte) bool {
	s := bitcoinScanner{rest: b}
	s.block()
	return s.mweb
}

// IsPSBT is IsBitcoinTx for a PSBT of version 0 and the transactions in it. It rejects outputs with a
// redeem script, which Coffer never writes.
func IsPSBT(b []byte) bool {
	s := bitcoinScanner{rest: b}
	s.take(5) // the magic bytes
	for global := true; !s.failed && len(s.rest) > 0; {
		if key := s.take(s.count()); len(key) == 0 {
			global = false
		} else if value := s.take(s.count()); key[0] == 0 && !IsBitcoinTx(value, !global) || !global && !completeDerivation(key, value) {
			return false
		}
	}
	return !s.failed
}

// completeDerivation is false for a BIP 32 derivation that lacks its leaf hashes or its fingerprint, on which btcd panics.
func completeDerivation(key, value []byte) bool {
	s := bitcoinScanner{rest: value}
	switch {
	case len(key) == 1: // A derivation's key contains a public key.
	case key[0] == 0x07 || key[0] == 0x16: // Taproot, of an output or an input
		s.repeat(s.count(), func() { s.take(32) })
		s.take(4)
	case key[0] == 0x02 || key[0] == 0x06: // In an input, type 2 is a signature, which is longer.
		s.take(4)
	}
	return !s.failed
}

type bitcoinScanner struct {
	rest   []byte
	failed bool
	mweb   bool
}

func (s *bitcoinScanner) take(n uint64) (b []byte) {
	if s.failed = s.failed || n > uint64(len(s.rest)); !s.failed {
		b, s.rest = s.rest[:n], s.rest[n:]
	}
	return b
}

// count reads a CompactSize.
func (s *bitcoinScanner) count() (n uint64) {
	digits := s.take(1)
	if !s.failed && digits[0] >= 0xfd {
		digits = s.take(2 << (digits[0] - 0xfd))
	}
	for i, digit := range digits {
		n |= uint64(digit) << (8 * i)
	}
	return n
}

func (s *bitcoinScanner) repeat(n uint64, read func()) {
	for ; n > 0 && !s.failed; n-- {
		read()
	}
}

func (s *bitcoinScanner) script() { s.take(s.count()) }

func (s *bitcoinScanner) block() {
	s.take(80) // the header
	s.repeat(s.count(), func() { s.tx(true) })
}

func (s *bitcoinScanner) tx(witness bool) {
	s.take(4) // the version
	inputs := s.count()
	if witness = witness && inputs == 0; witness {
		const mwebFlag = 8
		if flag := s.take(1); !s.failed && flag[0]&mwebFlag != 0 {
			s.mweb, s.failed = true, true
		}
		inputs = s.count()
	}
	s.repeat(inputs, func() { s.take(36); s.script(); s.take(4) })
	s.repeat(s.count(), func() { s.take(8); s.script() })
	if witness {
		s.repeat(inputs, func() { s.repeat(s.count(), s.script) })
	}
	s.take(4) // the lock time
}
