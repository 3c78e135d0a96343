package escrowloan

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// independent holds the facts that the borrower takes from sources other than the operators, as they were typed.
// The node's values are not offered for confirmation, because a borrower would agree without looking.
type independent struct {
	height     string
	guardians  []string
	conditions string // a file
}

// confirm asks for the facts that no flag has given, and compares them with the node's. It returns an opening
// without its request.
func (f independent) confirm(s *session.Session, offer *client.Escrows, pool string) (o opening, err error) {
	if !s.Asks(false) && (f.height == "" || len(f.guardians) == 0) {
		return o, cli.Usagef("pass --height with Bitcoin's current block height, and --guardian with each guardian's key. " +
			"Take the height from your own Bitcoin node or a block explorer, and the keys from the guardians themselves. A dishonest node could falsify both")
	}
	if err := f.checkConditions(offer.EscrowSettings, pool); err != nil {
		return o, err
	}
	o = opening{Quorum: offer.Quorum, Threshold: offer.Threshold, Bonus: offer.Bonus, RateLimit: offer.RateLimit, FeeRate: offer.FeeRate, FixedRate: offer.FixedRate(pool)}
	in := bufio.NewReader(s.Cmd.InOrStdin())
	if f.height == "" {
		s.Note("Look up Bitcoin's current block height on your own node or a block explorer.")
		if f.height, err = ask(s, in, "Block height: "); err != nil || f.height == "" {
			return o, cmp.Or(err, errCanceled)
		}
	}
	if o.Height, err = parseHeight(f.height); err != nil {
		return o, err
	}
	if err := escrowwallet.CheckHeight(offer.Height, o.Height); err != nil {
		return o, fmt.Errorf("%w. Nothing was signed. Check your height, and if it is right, do not use this node", err)
	}
	if o.Guardians, err = addKeys(nil, strings.Join(f.guardians, " ")); err != nil {
		return o, err
	}
	if len(f.guardians) == 0 {
		if o.Guardians, err = askGuardians(s, in); err != nil {
			return o, err
		}
	}
	if err := escrowwallet.CheckGuardians(offer.Guardians, o.Guardians); err != nil {
		return o, fmt.Errorf("%w. Nothing was signed. Confirm every key with its guardian, and if yours are right, do not use this node", err)
	}
	return o, nil
}

// checkConditions fails if the node's conditions are worse for the borrower than those in --conditions.
func (f independent) checkConditions(now client.EscrowSettings, pool string) error {
	if f.conditions == "" {
		return nil
	}
	var saved client.EscrowSettings
	if err := userfile.ReadJSON(f.conditions, userfile.MaxSettings, &saved); err != nil {
		return fmt.Errorf("--conditions: %w", err)
	}
	if saved.Quorum == 0 || saved.Threshold == 0 {
		return cli.Usagef("--conditions: expected the output of coffer escrow show --conditions --json")
	}
	if now.Quorum < saved.Quorum || now.Threshold < saved.Threshold || now.Bonus > saved.Bonus || now.RateLimit > saved.RateLimit || now.FeeRate > saved.FeeRate ||
		worseRate(now.FixedRate(pool), saved.FixedRate(pool)) {
		return fmt.Errorf("the node's conditions are worse than those in %s. Nothing was signed. Read them with coffer escrow show --conditions", f.conditions)
	}
	return nil
}

// worseRate reports whether a rate is variable or higher, although the borrower has accepted a fixed one.
func worseRate(bps, acceptedBps uint64) bool {
	return acceptedBps != 0 && (bps == 0 || bps > acceptedBps)
}

// askGuardians lets the borrower decide when the list is complete, because the node could leave out honest guardians.
func askGuardians(s *session.Session, in *bufio.Reader) (keys []string, err error) {
	s.Note("Paste the key of every guardian, as they publish it themselves, and then an empty line.\nDo not take the keys from the cluster's operators or nodes.")
	for {
		line, err := ask(s, in, fmt.Sprintf("Guardian %d: ", len(keys)+1))
		switch {
		case err != nil || line == "" && len(keys) == 0:
			return nil, cmp.Or(err, errCanceled)
		case line == "":
			return keys, nil
		}
		if keys, err = addKeys(keys, line); err != nil {
			s.Note("%v", err)
		}
	}
}

var errCanceled = errors.New("canceled: nothing was signed")

func ask(s *session.Session, in *bufio.Reader, prompt string) (string, error) {
	if _, err := fmt.Fprint(s.Cmd.OutOrStdout(), prompt); err != nil {
		return "", err
	}
	line, err := cli.AtPrompt(func() (string, error) { return in.ReadString('\n') })
	if _, interrupted := errors.AsType[*cli.ExitError](err); interrupted {
		return "", err
	}
	if err != nil {
		return "", errCanceled
	}
	return strings.TrimSpace(line), nil
}

// parseHeight accepts a height as block explorers print it, such as #912,345.
func parseHeight(text string) (uint64, error) {
	digits := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("#,.'’_", r) {
			return -1
		}
		return r
	}, typed.Clean(text))
	height, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || height == 0 {
		return 0, cli.Usagef("the block height must be a number such as 912345, and not the block's hash")
	}
	return height, nil
}

// addKeys adds the new public keys of a text, in which commas or white space separate them.
func addKeys(keys []string, text string) ([]string, error) {
	for _, word := range strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' }) {
		key, err := escrowwallet.ParsePublicKey(word)
		if err != nil {
			return keys, cli.Usagef("the key of guardian %d: %w", len(keys)+1, err)
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}
