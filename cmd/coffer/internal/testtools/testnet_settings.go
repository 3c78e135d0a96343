package testtools

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/testnet"
)

// settingsFlag is the value of --settings. It is empty if the flag was not given.
type settingsFlag string

func (s *settingsFlag) String() string { return string(*s) }
func (s *settingsFlag) Type() string   { return "string" }
func (s *settingsFlag) Set(text string) error {
	name := strings.ToLower(typed.Clean(text))
	if name != testnet.SettingsModel && name != testnet.SettingsRelaxed {
		return fmt.Errorf("expected %s or %s", testnet.SettingsModel, testnet.SettingsRelaxed)
	}
	*s = settingsFlag(name)
	return nil
}

// model returns the model genesis if the network in dir is new and is to have its settings, and nil
// otherwise. An existing network keeps its settings, and the flag must not contradict them.
func (s *settingsFlag) model(dir string, demo demoFlag) (*ledger.Genesis, error) {
	asked := s.String()
	stored, err := testnet.StoredSettings(dir)
	switch {
	case err != nil:
		return nil, err
	case stored != "" && asked != "" && asked != stored:
		return nil, cli.Usagef("the testnet in %s was created with the %s settings, and cannot change to --settings %s: omit the flag to resume it, or pass a new --dir", dir, stored, asked)
	case stored != "" || asked == testnet.SettingsRelaxed || asked == "" && demo != demoLending:
		return nil, nil
	}
	g, err := operation.MainNetworkModel()
	if err != nil {
		return nil, fmt.Errorf("read the model genesis: %w", err)
	}
	return &g, nil
}
