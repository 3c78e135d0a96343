package notify

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/api/client"
)

// state is the data that survives a restart. It contains no credentials.
type state struct {
	Nodes    map[string]*nodeState    `json:"nodes"`
	Accounts map[string]*accountState `json:"accounts"`
	// Seen holds the hashes of the events that were reported, and when.
	Seen map[string]time.Time `json:"seen"`
	// Coverage is the coverage of the nodes that was last reported to the user.
	Coverage coverage `json:"coverage,omitempty"`
	// Outbox holds the undelivered messages of each destination, oldest first.
	Outbox map[string]outbox `json:"outbox"`
	// Subscriptions are the destinations of a hosted notifier, by name.
	Subscriptions map[string]*subscription `json:"subscriptions,omitempty"`
}

// nodeState is one node's version of events. It is kept per node, so that nothing that one
// node says can change how another is read.
type nodeState struct {
	Height uint64                  `json:"height"` // of its last answer
	Cursor uint64                  `json:"cursor"` // LogIndex through which its events were read
	Levels map[string]client.Level `json:"levels"` // by account
	// Loans are the simple loans that are watched on this node, and Listed is the cursor at which
	// they were last looked up.
	Loans  []string `json:"loans,omitempty"`
	Listed uint64   `json:"listed,omitempty"`

	replayAfter                  uint64 // If it is not 0, the next stream goes back to this cursor.
	advanced, answered, streamed time.Time
	lookupFailed                 bool
	stale                        map[string]bool // the accounts that lack a current price
	market                       market
	readings                     map[string]reading        // by account
	escrows                      map[string]*client.Escrow // by account, from the last poll
}

// accountState is the state of an account that was last reported to the user.
type accountState struct {
	Level   client.Level `json:"level,omitempty"`
	Warned  time.Time    `json:"warned,omitzero"`
	Unknown bool         `json:"unknown,omitempty"`
	Cuts    []toldCut    `json:"cuts,omitempty"`
	Closed  time.Time    `json:"closed,omitzero"` // since when a hosted notifier has seen it closed
}

var stateFile = userfile.State[state]("a state file of coffer notify", "nodes", "accounts", "seen", "outbox")

func loadState(file string) (state, error) {
	var s state
	if err := stateFile.Load(file, &s); err != nil {
		return s, fmt.Errorf("read the state: %w", err)
	}
	for name, box := range s.Outbox {
		s.Outbox[name] = slices.DeleteFunc(box, func(q *queued) bool { return q == nil })
	}
	return s, nil
}

// save replaces the file atomically.
func (s *state) save(file string) error {
	b, err := json.Marshal(s)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(file), 0o700)
	}
	if err == nil {
		err = userfile.Write(file, append(b, '\n'), stateFile)
	}
	if err != nil {
		return fmt.Errorf("save the state: %w", err)
	}
	return nil
}
