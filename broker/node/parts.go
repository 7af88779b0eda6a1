package node

import (
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/node/coordhost"
	"sluice/broker/node/lifecycle"
	"sluice/broker/node/listener"
	"sluice/broker/peer/localclient"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/share"
	"sluice/broker/share/sweep"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// ID is the node's id in the cluster.
func (n *Node) ID() int32 { return n.static.NodeID }

func (n *Node) nodeID() metadata.BrokerID { return metadata.BrokerID(n.static.NodeID) }

// ClusterID is the cluster's id.
func (n *Node) ClusterID() string { return n.clusterID }

// Settings returns the effective configuration, with the dynamic configs applied.
func (n *Node) Settings() *config.Broker { return n.settings.Broker() }

// Metrics returns the node's metrics.
func (n *Node) Metrics() *metrics.Broker { return n.metrics }

// TLS returns the certificates of the listeners.
func (n *Node) TLS() listener.TLS { return n.tls }

// Security returns the components that check logins and rights. The last two may be nil.
func (n *Node) Security() (*authn.Authenticator, *authz.Authorizer, *audit.Log) {
	return n.sasl, n.authorizer, n.audit
}

// LocalClients returns the way to the brokers for services that act for a user.
func (n *Node) LocalClients() *localclient.Brokers { return n.localClients }

// The following parts exist once Started is true.

// Controller returns the node's member of the metadata quorum, which is an observer on a broker
// without the controller role.
func (n *Node) Controller() *controller.Controller { return n.controller }

// Image returns the latest committed metadata.
func (n *Node) Image() *metadata.Image { return n.controller.Image() }

// Channel returns the way to the active controller.
func (n *Node) Channel() *lifecycle.Channel { return n.channel }

// IsBroker reports whether the node has the broker role, which the remaining methods require.
func (n *Node) IsBroker() bool { return n.static.IsBroker }

// Replicas returns the broker's partitions.
func (n *Node) Replicas() *replica.Set { return n.replicas }

// Scrubber returns the background verifier of the broker's logs.
func (n *Node) Scrubber() *replica.Scrubber { return n.scrubber }

// Groups returns the group coordinator.
func (n *Node) Groups() *coordhost.Groups { return n.groups }

// Transactions returns the transaction coordinator.
func (n *Node) Transactions() *coordhost.Transactions { return n.transactions }

// ShareStates returns the share coordinator.
func (n *Node) ShareStates() *coordhost.ShareStates { return n.shareStates }

// Sweeper returns the service that sweeps the queues. The node must be a broker that has started.
func (n *Node) Sweeper() *sweep.Sweeper { return n.sweeper }

// Shares returns the leader of the share partitions. The node must be a broker.
func (n *Node) Shares() *share.Leader { return n.shares }
