package client

import (
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Contact says who runs a member or an escrow guardian. It is a setting of the node that reports it, and is neither
// in the ledger nor verified.
type Contact struct {
	Member   string `json:"member,omitempty" toml:"member,omitempty" doc:"The name of the member that this operator runs. Absent for a guardian."`
	Guardian string `json:"guardian,omitempty" toml:"guardian,omitempty" doc:"The x-only public key of the escrow guardian, in hex. Absent for an operator."`
	Name     string `json:"name" toml:"name" doc:"The name of the person or organization."`
	Website  string `json:"website,omitempty" toml:"website,omitempty" doc:"An https URL."`
	Email    string `json:"email,omitempty" toml:"email,omitempty" doc:"An email address."`
}

// These limits leave no room for instructions beside a name or in a link.
const maxContactName, maxContactText = 40, 100

// The web app applies the same patterns to what a node reports. A word of a name is too short for an address.
var (
	contactName    = regexp.MustCompile(`^[\pL\pM\pN.,&'()-]{1,24}( [\pL\pM\pN.,&'()-]{1,24})*$`)
	contactWebsite = regexp.MustCompile(`^https://[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+(/[\w./~-]*)?$`)
	contactEmail   = regexp.MustCompile(`^[\w.+-]+@[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+$`)
	longWord       = regexp.MustCompile(`[A-Za-z0-9]{32}`)
	guardianKey    = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Validate returns an error unless the contact describes one member or guardian, and a page can safely show it.
func (c Contact) Validate() error {
	host, _, _ := strings.Cut(strings.TrimPrefix(c.Website, "https://"), "/")
	switch {
	case (c.Member == "") == (c.Guardian == ""):
		return errors.New("set either member or guardian")
	case max(len(c.Member), len(c.Website), len(c.Email)) > maxContactText:
		return errors.New("member, website and email may each have at most 100 characters")
	case c.Guardian != "" && !guardianKey.MatchString(c.Guardian):
		return errors.New("a guardian's public key must have 64 lowercase hex digits")
	case utf8.RuneCountInString(c.Name) > maxContactName || !contactName.MatchString(c.Name):
		return errors.New("name must have 1 to 40 characters, in words of at most 24 letters, digits and the marks .,&'()-")
	case c.Website != "" && !contactWebsite.MatchString(c.Website):
		return errors.New("website must be an https URL without a password, port or query")
	case c.Email != "" && !contactEmail.MatchString(c.Email):
		return errors.New("email must be a plain address, such as operator@example.org")
	case longWord.MatchString(host + " " + c.Email):
		return errors.New("email and the website's host may have at most 31 letters and digits in a row")
	}
	return nil
}
