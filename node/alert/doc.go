// Package alert sends an operator's webhooks. Each [Rule] in node.toml watches a public value or
// event of the ledger, and the [Engine] posts an [Alert] when the rule fires.
//
// Alerts are signed and contain only public data. A threshold rule fires again only after its value
// has recovered by a margin, so it does not flap. The node never waits for this package, and each
// rule has its own queue, so a slow or failing endpoint delays only its own alerts.
//
// Delivery is best effort: an alert that cannot be delivered is counted and dropped. A consumer
// that must not miss anything should read the API's event streams, which can be resumed.
package alert
