package sqs

import (
	"net"

	"sluice/broker/addon"
	"sluice/broker/peer/topiclog"
	"sluice/broker/service"
	"sluice/internal/wake"
	"sluice/protocol/ext/report"
)

// Definition is the add-on for SQS.
var Definition = addon.Definition{Name: "sqs", Parts: partsOf}

func partsOf(node addon.Node) addon.Parts {
	host := node.Host()
	env := host.Environment()
	// Open sets these, and precedes the other functions.
	var options Options
	var stateChanged wake.Signal
	expiring := new(ExpiringKey)
	open := func(b *addon.Broker) error {
		options = Options{
			NodeID: int32(env.ID), Dev: env.Dev, Static: env.Static, Config: host.Config, Image: host.Image, CatchUp: b.CatchUp,
			InCluster: b.InCluster, ProducerID: b.ProducerID, Expiring: expiring,
			State: func() *topiclog.Table { return b.State }, Brokers: b.Clients, Memory: env.Memory, SetupDone: env.Prepared,
			Authenticator: b.Web.Authenticator, Authorizer: b.Web.Authorizer, Audit: b.Web.Audit,
			TLS: b.Web.TLS, MaxConnections: b.Web.MaxConnections,
			Responded: func(status int) { b.Monitor.Metrics.HTTPResponded("sqs", status) },
			Clock:     env.Clock, QueueClock: env.ExpiryClock, Log: env.Log,
		}
		stateChanged = b.StateChanged
		return nil
	}
	return addon.Parts{
		Open:    open,
		Reports: report.Table{report.OfExpiringKey.From(func() *report.ExpiringKey { return expiring.report(host.Image()) })},
		Endpoint: &addon.Endpoint{
			Address: env.Static.SQSAddress(), Name: "SQS", Flag: "--sqs", Config: "sluice.sqs.address", Key: addon.SQSEndpoint,
			Check: func() error {
				_, err := accountsOf(env.Static)
				return err
			},
			Open: func(listener net.Listener) (addon.Server, error) { return New(listener, options) },
		},
		// A broker without the endpoint can lead the state, and must then carry out the move tasks.
		Services: func() []service.Service {
			movers := NewMovers(options, stateChanged)
			return []service.Service{{Name: "sqs-moves", Where: MoversPlacement, Step: movers.Step, End: movers.End}}
		},
	}
}
