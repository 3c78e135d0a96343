package keystore

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"path/filepath"
)

const proofDomain = "coffer/keystore/proof/1"

func prove(fileKey, message []byte) []byte {
	mac := hmac.New(sha256.New, fileKey)
	mac.Write([]byte(proofDomain))
	mac.Write(message)
	return mac.Sum(nil)
}

// Prove returns a proof that the caller knows the passphrase of the keystore in dir, without revealing it. The process
// that has the keystore open can verify the proof, which is valid only for this message.
func Prove(dir string, passphrase []byte, node [32]byte, message []byte) ([]byte, error) {
	if err := checkModes(dir); err != nil {
		return nil, fmt.Errorf("open keystore: %w", err)
	}
	fileKey, err := readKeyFile(filepath.Join(dir, keyFile), passphrase, node)
	if err != nil {
		return nil, fmt.Errorf("open keystore %s: %w", dir, err)
	}
	defer clear(fileKey)
	return prove(fileKey, message), nil
}

// Proven reports whether Prove made proof for message.
func (k *Keystore) Proven(message, proof []byte) bool {
	return hmac.Equal(proof, prove(k.fileKey, message))
}
