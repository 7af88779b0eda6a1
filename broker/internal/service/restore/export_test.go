package restore

import "time"

// An idle cluster costs time to run, even in virtual time.
func init() { pruneDelay = 20 * time.Second }
