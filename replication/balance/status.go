package balance

import (
	"slices"

	"sluice/protocol/ext/report"
)

// StatusReport is how a broker gives its Status.
var StatusReport = report.JSON[Status]("sluice.balance.status")

// Status is what a broker knows of automatic balancing. With it, a client plans as that broker would.
type Status struct {
	Enabled bool   `json:"enabled"`
	Policy  Policy `json:"policy"`
	// InCharge is set on the one broker that balances. The other brokers leave the following empty.
	InCharge  bool     `json:"inCharge"`
	Gone      []int32  `json:"gone"`
	Moving    int      `json:"moving"`    // the partitions that it is copying
	StalledMs int64    `json:"stalledMs"` // for how long those copies have made no progress
	Waiting   string   `json:"waiting"`   // as in its last Plan, like the following two
	Paused    bool     `json:"paused"`
	Obstacles []string `json:"obstacles"`
	Error     string   `json:"error"` // why its last round failed, if it did
}

// MarkGone changes the state of the brokers that are down and that the status lists as gone.
func (s *Status) MarkGone(c *Cluster) {
	for i := range c.Brokers {
		if b := &c.Brokers[i]; b.State == Down && slices.Contains(s.Gone, b.ID) {
			b.State = Gone
		}
	}
}
