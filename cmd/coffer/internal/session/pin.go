package session

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/node/api/client"
)

// Pinned returns a client that checks the node against the stored pin, and stores rotated keys. It needs no
// wallet file. If nothing is pinned yet, it pins the node's cluster and says so.
func (s *Session) Pinned(ctx context.Context) (*client.Client, error) {
	file, inWallet, err := s.pinFile(true)
	if err != nil {
		return nil, err
	}
	if missing(file) {
		if err := s.pinFirstUse(ctx, file); err != nil {
			return nil, err
		}
	}
	pin, err := loadPin(file, inWallet)
	if err != nil {
		return nil, err
	}
	c, err := s.followingClient(pin, file, inWallet)
	if err != nil {
		return nil, err
	}
	_, err = c.Cluster(ctx)
	if _, other := errors.AsType[*client.PinError](err); other {
		return nil, fmt.Errorf("%w (the pin is in %s; to use another cluster, pass a different --pin)", err, file)
	}
	return c, err
}

// StoredPin reads the pin without asking a node. The error wraps fs.ErrNotExist if nothing is pinned.
func (s *Session) StoredPin() (*client.Pin, error) {
	file, inWallet, err := s.pinFile(false)
	if err != nil {
		return nil, err
	}
	return loadPin(file, inWallet)
}

func loadPin(file string, inWallet bool) (*client.Pin, error) {
	if !inWallet {
		return client.LoadPin(file)
	}
	w, err := client.LoadWallet(file)
	if err != nil {
		return nil, err
	}
	return w.Pin(), nil
}

// pinFile returns --pin, or else the wallet file if it exists, or else pin.json in that file's directory. By
// default, the last is also the pin file of coffer web. An outside signer, and a keyless command such as
// coffer receipt, keep it when a wallet file appears.
func (s *Session) pinFile(keyless bool) (file string, inWallet bool, err error) {
	if file = s.flag("pin"); file != "" {
		return file, false, nil
	}
	file, err = s.WalletFile()
	beside := filepath.Join(filepath.Dir(file), "pin.json")
	signer, _ := s.SignerAddress() // Wallet reports the error.
	if err == nil && (missing(file) || (keyless || signer != "") && !missing(beside)) {
		return beside, false, nil
	}
	return file, true, err
}

// PinBesideWallet returns the path of pin.json if it exists beside the selected wallet file, or else "".
func (s *Session) PinBesideWallet() string {
	_, inWallet, _ := s.pinFile(false)
	if file, same, err := s.pinFile(true); err == nil && inWallet && !same {
		return file
	}
	return ""
}

// missing is false for a file that is only unreadable, which must not lead to a new pin.
func missing(file string) bool {
	_, err := os.Lstat(file)
	return errors.Is(err, fs.ErrNotExist)
}

func (s *Session) pinFirstUse(ctx context.Context, file string) error {
	c, err := s.Client(nil)
	if err != nil {
		return err
	}
	pin, err := client.Meet(ctx, c)
	if err != nil {
		return err
	}
	if err := pin.Save(file); err != nil {
		return err
	}
	values := "\n  cluster " + pin.Cluster + "\n  genesis " + oneLine(pin.Genesis)
	for _, k := range pin.Keys {
		values += "\n  key " + oneLine(k.Key+" "+k.MasterPub)
	}
	s.hint("this node's cluster is now pinned in %s.\nBefore you send coins, compare these values with those that its operators publish:%s", file, values)
	return nil
}

// followingClient returns a pinned client that stores rotated keys in a wallet file or a pin file, and its record of
// payments beside the wallet file.
func (s *Session) followingClient(pin *client.Pin, file string, inWallet bool) (*client.Client, error) {
	c, err := s.Client(pin)
	if err != nil {
		return nil, err
	}
	others, err := AlsoClients(pin, s.also())
	if err != nil {
		return nil, err
	}
	c.ConfirmWith(others...)
	c.KeepPayments(client.NewPayments(sentFile{s}))
	update := func(pin *client.Pin) error {
		if inWallet {
			return client.UpdateWallet(file, pin)
		}
		return pin.Update(file)
	}
	c.OnNewKeys(func(pin *client.Pin) (err error) {
		if err = update(pin); err == nil {
			s.Warn("The cluster has rotated its keys, and your deposit addresses have changed. Do not use addresses that you saved earlier.")
		}
		return err
	})
	return c, nil
}
