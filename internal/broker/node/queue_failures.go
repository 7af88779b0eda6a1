package node

import "encoding/json"

// QueueFailures returns the value of config.QueueFailuresKey, or "" on a node that is no broker.
func (n *Node) QueueFailures() string {
	if n.role == nil {
		return ""
	}
	text, _ := json.Marshal(n.shares.QueueFailures()) // it has only numbers
	return string(text)
}
