package node

import "sluice/internal/memory"

// Memory returns the accountant of the node's memory.
func (n *Node) Memory() *memory.Accountant { return n.memory }
