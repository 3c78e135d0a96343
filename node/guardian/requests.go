package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// Claims returns each account's claim in the guardian's snapshot, in satoshi. Payments from the bonds are not deducted.
func (g *Guardian) Claims() (map[ledger.AccountID]uint64, error) {
	if g.books == nil {
		return nil, errNothingToClaimFrom
	}
	return claimsIn(g.books)
}

func claimsIn(closing *ledger.State) (map[ledger.AccountID]uint64, error) {
	list, err := closing.Claims()
	claims := make(map[ledger.AccountID]uint64, len(list))
	for _, c := range list {
		claims[c.Account] = c.Sats
	}
	return claims, err
}

type request = compensation.Request

// readRequest verifies a request, and that an order can pay its address.
func readRequest(books *ledger.State, in ledger.Intent) (request, error) {
	id, to, err := books.Redeems(in)
	if err != nil {
		return request{}, err
	}
	if _, err := payable(books, to); err != nil {
		return request{}, err
	}
	_, err = scriptOf(books, to)
	return request{Intent: in, Account: id, To: to}, err
}

// filedRequests returns one request per account from the guardian's directory. It skips the files
// that it cannot use, so that no request can block the others.
func (g *Guardian) filedRequests(books *ledger.State) ([]request, error) {
	files, err := g.jsonFiles(redeemDir)
	if err != nil {
		return nil, err
	}
	var list []request
	seen := map[ledger.AccountID]bool{}
	for _, file := range files {
		var in ledger.Intent
		if readJSON(file, &in) != nil {
			continue
		}
		if r, err := readRequest(books, in); err == nil && !seen[r.Account] {
			list, seen[r.Account] = append(list, r), true
		}
	}
	return list, nil
}

// TakeRequest keeps a request for a claim until an order pays it. A later request of the same
// account replaces it. An earlier one does not, because anybody may have seen it; the later of two
// requests is the one that expires later.
func (g *Guardian) TakeRequest(in ledger.Intent) (Payment, error) {
	if g.books == nil {
		return Payment{}, errNothingToClaimFrom
	}
	r, err := readRequest(g.books, in)
	if err != nil {
		return Payment{}, err
	}
	owed, err := g.Claims()
	if err != nil {
		return Payment{}, err
	}
	if owed[r.Account] == 0 {
		return Payment{}, fmt.Errorf("account %s is owed nothing", r.Account)
	}
	if err := os.MkdirAll(g.at(redeemDir), 0o700); err != nil {
		return Payment{}, err
	}
	file := filepath.Join(g.at(redeemDir), r.Account+".json")
	var last ledger.Intent
	if readJSON(file, &last) == nil { // An unreadable file is replaced.
		now, _ := g.books.Read(in.Text) // Both were read before.
		then, _ := g.books.Read(last.Text)
		if now.Expires < then.Expires {
			return Payment{}, fmt.Errorf("account %s has already submitted a newer claim, which replaces this one", r.Account)
		}
	}
	return Payment{Account: r.Account, To: r.To, Sats: owed[r.Account]}, writeJSON(file, in)
}

// jsonFiles lists the JSON files of a subdirectory, which need not exist.
func (g *Guardian) jsonFiles(dir string) ([]string, error) {
	entries, err := os.ReadDir(g.at(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var files []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".json" {
			files = append(files, filepath.Join(g.at(dir), e.Name()))
		}
	}
	return files, nil
}
