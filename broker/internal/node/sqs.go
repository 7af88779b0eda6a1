package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"sluice/broker/internal/sqs"
	"sluice/broker/server"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// maxSQSConnections bounds the memory of idle and polling SQS clients.
const maxSQSConnections = 10_000

// bindSQS binds the SQS endpoint, if it is configured. It is served once the broker is.
func (n *Node) bindSQS() error {
	address := n.static.SQSAddress()
	if address == "" {
		return nil
	}
	if !n.static.IsBroker {
		return errors.New("sluice.sqs.address is set on a node without the broker role: set it on the brokers")
	}
	listener, err := n.options.Listen(address)
	switch {
	case server.IsAddressInUse(err):
		return fmt.Errorf("the SQS address %s is in use by another program: stop that one, or choose another address with --sqs HOST:PORT", address)
	case err != nil:
		return fmt.Errorf("the SQS endpoint (--sqs HOST:PORT, sluice.sqs.address): %w", err)
	}
	n.sqs, err = sqs.New(listener, sqs.Options{
		NodeID: n.ID(), Config: n.settings.Broker, Image: func() *metadata.Image { return n.controller.Image() },
		Brokers: n.localClients, Authenticator: n.sasl, Authorizer: n.authorizer,
		TLS:            func(name string) *tls.Config { return n.tls.Admin(n.static, name) },
		MaxConnections: min(maxSQSConnections, vfs.FilesOfConnections()/4),
		Responded:      func(status int) { n.metrics.HTTPResponded("sqs", status) },
		Clock:          n.clock, Log: n.log,
	})
	if err != nil {
		return errors.Join(err, listener.Close())
	}
	n.closers = append(n.closers, func() error {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = n.sqs.Shutdown(ended) // StopServing has drained it, unless the start failed
		return nil
	})
	return nil
}

// SQSAddress returns the HOST:PORT of the SQS endpoint, or "" if it is off.
func (n *Node) SQSAddress() string {
	if n.sqs == nil {
		return ""
	}
	address := n.sqs.Addr().String()
	if host, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}
