package server

// OverBudget reports whether requests and unsent responses hold so much memory that no large
// response should be built. Unlike Request.Charge, it may be called from any goroutine.
func (c *Conn) OverBudget() bool { return !c.server.budget.take(0) }
