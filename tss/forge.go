package tss

import "crypto/ed25519"

// ForgeJoin returns a signed Join for a session that the sender does not run. It is for the Byzantine member of `coffer
// chaos`, and sends nothing itself. The sender is the owner of key, whatever j.From says.
func ForgeJoin(key ed25519.PrivateKey, cluster [32]byte, j JoinSeen, to PartyID) []byte {
	return sealFrame(key, cluster, ruleJoin, envelope{
		Session: j.Session, Epoch: j.Epoch, Batch: j.Batch, Attempt: j.Attempt, Input: j.Input, Turn: j.Turn,
		From: PartyID(key.Public().(ed25519.PublicKey)), To: to[:], Payload: []byte{joinUnheard},
	})
}

// EndsECDSASigning reports whether a frame is a party's last message in an ECDSA signing session.
// A party that withholds it is the only one to learn the signature.
func EndsECDSASigning(frame []byte) bool {
	p, err := protocolOf(Sign, Secp256k1)
	return err == nil && len(frame) > 0 && frame[0] == p.rules[len(p.rules)-1].code
}
