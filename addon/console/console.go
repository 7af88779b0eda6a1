// Package console is the web console: the embedded pages in web/, and the JSON routes behind them.
//
// The console is a Kafka client. Each HTTP request gets its own client from package localclient,
// which acts as the logged-in user, so ACLs and quotas apply as they do on the wire. What Kafka's
// APIs do not offer cheaply comes from each broker's report, and is shown only for resources that
// the user could describe.
//
// Between requests the routes keep only the brokers' last responses, for a few seconds (see ask.go).
// On each broker, a Recorder samples the history that the charts and diagnoses use.
package console

import (
	"context"

	"sluice/addon/console/call"
	"sluice/broker/web/guard"
	"sluice/protocol/ext/owntopic"
)

type settings struct {
	Version  string     `json:"version"`
	Access   call.Level `json:"access"`
	Controls bool       `json:"controls"`
	Tour     bool       `json:"tour"`
	// ManagedTopics lets a page leave out the actions that the routes would refuse.
	ManagedTopics []string `json:"managed_topics"`
	Registry      string   `json:"registry" doc:"built-in, external, or empty if there is none."`
}

func settingsOf(ctx context.Context, c call.Console) (settings, error) {
	s := settings{Version: c.Version, Access: c.Level, Controls: c.Controls, Tour: c.Tour, ManagedTopics: owntopic.Names()}
	registry, err := c.Registry(guard.CallerOf(ctx))
	switch {
	case registry == nil:
	case registry.External:
		s.Registry = "external"
	default:
		s.Registry = "built-in"
	}
	return s, err
}
