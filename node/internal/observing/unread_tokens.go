package observing

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// unreadTokens records since when each token has been unreadable, by chain and then by "chain/asset".
// Observer.mu guards it.
type unreadTokens map[string]map[string]time.Time

// note replaces the unreadable tokens of a chain.
func (u *unreadTokens) note(chain string, assets []string, now time.Time) {
	if *u == nil {
		*u = unreadTokens{}
	}
	since := map[string]time.Time{}
	for _, asset := range assets {
		name := chain + "/" + asset
		since[name] = cmp.Or((*u)[chain][name], now)
	}
	(*u)[chain] = since
}

// tokenOutageAfter exceeds the adapter's longest pause, so that one slow failure starts no grace period.
const tokenOutageAfter = 5 * time.Minute

// outages returns ledger.FeeReport.Unread for a chain.
func (u *unreadTokens) outages(chain string, now time.Time) string {
	var assets []string
	for name, since := range (*u)[chain] {
		if now.Sub(since) > tokenOutageAfter {
			assets = append(assets, strings.TrimPrefix(name, chain+"/"))
		}
	}
	slices.Sort(assets)
	return strings.Join(assets, " ")
}

// UnreadTokens returns since when each unreadable token has been so, by "chain/asset".
func (n *Observer) UnreadTokens() map[string]time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[string]time.Time{}
	for _, since := range n.tokens {
		maps.Copy(all, since)
	}
	return all
}
