package config

import (
	"cmp"
	"strings"
)

// ConsoleListenerName is the listener on which this node's console reaches brokers. Unlike
// InterBrokerListenerName, it is also defined on a controller-only node.
func (b *Broker) ConsoleListenerName() string {
	return cmp.Or(b.InterBrokerListenerName, strings.ToUpper(b.values.text("inter.broker.listener.name")),
		b.values.text("security.inter.broker.protocol"))
}
