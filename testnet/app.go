package testnet

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/web"
)

// desk serves the web app and a test wallet to a browser once the network is ready. The pages and the control routes
// share one origin, so that requests from any other site can be rejected.
type desk struct {
	pages  http.Handler
	wallet testWallet
}

func newDesk(dir string, pin *client.Pin, start web.Start) (*desk, error) {
	start.Pin = pin
	routes, err := web.Routes(web.Built(), start)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	for pattern, page := range routes {
		mux.Handle(pattern, page)
	}
	return &desk{mux, testWallet{file: filepath.Join(dir, "wallet.json"), pin: pin}}, nil
}

// testWallet is the wallet.json in the testnet's directory, which commands also use when they are given --dir. It signs
// on behalf of the web app, so that no page holds a key.
type testWallet struct {
	file string
	pin  *client.Pin
	mu   sync.Mutex // prevents two requests from both creating the file
}

type walletAnswer struct {
	Signers []walletSigner `json:"signers"`
}

type walletSigner struct {
	Signer  string `json:"signer"` // CAIP-10
	Scheme  string `json:"scheme"`
	Account string `json:"account"` // the account that the signer opens
}

type signRequest struct {
	Text string `json:"text"`
	By   string `json:"by"` // one of the signers that the text names; if empty, the first
}

type signAnswer struct {
	Scheme    string `json:"scheme"`
	Signature string `json:"signature"`
	PublicKey string `json:"publicKey,omitempty"`
}

// signers returns the wallet's keys. It creates the wallet if the directory has none.
func (w *testWallet) signers() ([]client.Signer, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var own *client.Wallet
	_, err := os.Stat(w.file)
	if errors.Is(err, fs.ErrNotExist) {
		if own, err = client.NewWallet(w.pin); err == nil {
			err = own.Save(w.file)
		}
	} else if err == nil {
		own, err = client.LoadWallet(w.file)
	}
	if err != nil {
		return nil, &internalError{fmt.Errorf("the testnet's wallet: %w", err)}
	}
	all := []client.Signer{own.SignerBTC(), own.SignerETH(), own.SignerP2TR()}
	for _, s := range []client.Signer{own.SignerSOL(), own.SignerICP()} {
		if s != nil { // It is nil if the network lacks its chain.
			all = append(all, s)
		}
	}
	return all, nil
}

func (w *testWallet) show(context.Context, struct{}) (answer walletAnswer, err error) {
	signers, err := w.signers()
	for _, s := range signers {
		answer.Signers = append(answer.Signers, walletSigner{s.ID().String(), s.Scheme(), w.pin.AccountOf(s.ID())})
	}
	return answer, err
}

// sign signs a request with the key that it names. It rejects requests to other networks.
func (w *testWallet) sign(_ context.Context, req signRequest) (answer signAnswer, err error) {
	lines := strings.Split(req.Text, "\n")
	if !slices.Contains(lines, "Cluster: "+w.pin.Cluster) {
		return answer, fmt.Errorf("the test wallet only signs requests to this network, %s", w.pin.Cluster)
	}
	signers, err := w.signers()
	for _, s := range signers {
		id := s.ID().String()
		if (req.By == "" || req.By == id) && (slices.Contains(lines, "Signer: "+id) || slices.Contains(lines, "New wallet: "+id)) {
			answer.Scheme = s.Scheme()
			answer.Signature, err = s.Sign(req.Text)
			if k, ok := s.(interface{ PublicKeyDER() []byte }); ok {
				answer.PublicKey = hex.EncodeToString(k.PublicKeyDER())
			}
			return answer, err
		}
	}
	return answer, errors.Join(err, errors.New("the request names a signer that is not in the test wallet"))
}

// openDesk starts serving the app, pinned to the cluster whose genesis is in the directory.
func (n *Network) openDesk(ctx context.Context) error {
	cl, err := n.Nodes[0].Client.Cluster(ctx)
	if err != nil {
		return fmt.Errorf("serve the app: %w", err)
	}
	pin, err := client.NewPin(cl)
	if err != nil {
		return fmt.Errorf("serve the app: %w", err)
	}
	if own := n.Genesis.Hash().String(); pin.Genesis != own {
		return fmt.Errorf("serve the app: %s reports genesis %s, but the directory has %s", n.Nodes[0].Name, pin.Genesis, own)
	}
	var nodes []string
	for _, np := range n.Nodes {
		nodes = append(nodes, np.API)
	}
	d, err := newDesk(n.Dir, pin, web.Start{Nodes: nodes, Notifier: n.Notifier})
	if err != nil {
		return fmt.Errorf("serve the app: %w", err)
	}
	n.control.desk.Store(d)
	return nil
}
