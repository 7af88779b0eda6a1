package node

import (
	"cmp"
	"crypto/tls"

	"sluice/internal/addon/sqs"
	"sluice/internal/broker/topiclog"
	"sluice/replication/metadata"
)

var sqsEndpoint = endpoint{name: "SQS", flag: "--sqs", config: "sluice.sqs.address"}

// bindSQS binds the SQS endpoint, if it is configured. It is served once the broker is.
func (n *Node) bindSQS() error {
	listener, err := n.bindEndpoint(sqsEndpoint, n.static.SQSAddress())
	if listener == nil {
		return err
	}
	n.sqs, err = sqs.New(listener, n.sqsOptions())
	if err != nil {
		return err
	}
	n.closeEndpoint(n.sqs)
	return nil
}

func (n *Node) sqsOptions() sqs.Options {
	return sqs.Options{
		NodeID: n.ID(), Dev: n.options.Dev, Config: n.settings.Broker, Image: func() *metadata.Image { return n.controller.Image() },
		CatchUp: n.catchUp,
		State:   func() *topiclog.Table { return n.state },
		Brokers: n.localClients, Authenticator: n.sasl, Authorizer: n.authorizer, Audit: n.audit,
		TLS:            func(name string) *tls.Config { return n.tls.Admin(n.static, name) },
		MaxConnections: maxEndpointConnections(),
		Memory:         n.memory,
		SetupDone:      n.options.SetupDone,
		Responded:      func(status int) { n.metrics.HTTPResponded("sqs", status) },
		Clock:          n.clock, QueueClock: cmp.Or(n.options.Test.ExpiryClock, n.clock), Log: n.log,
	}
}

// SQSAddress returns the HOST:PORT of the SQS endpoint, or "" if it is off.
func (n *Node) SQSAddress() string {
	if n.sqs == nil {
		return ""
	}
	return dialable(n.sqs.Addr())
}
