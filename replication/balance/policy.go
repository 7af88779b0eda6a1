package balance

import (
	"slices"
	"strings"
)

// Policy says what a plan is for.
type Policy struct {
	// Drain limits the plan to emptying these brokers. Of the other fields, it heeds only MaxDiskPercent.
	Drain []int32 `json:"-"`
	// Hold, if set, is why the plan must not even out the load. Repairs go on.
	Hold string `json:"hold"`

	// TolerancePercent is by how much of the mean two brokers may differ in replicas, bytes or leaders.
	TolerancePercent int `json:"tolerancePercent"`
	// SlackBytes is a difference in bytes that is always tolerated, because retention causes it.
	SlackBytes int64 `json:"slackBytes"`
	// MaxDiskPercent is the usage above which replicas leave a disk, and beyond which no move fills it.
	MaxDiskPercent int `json:"maxDiskPercent"`
	// MaxDownPercent is the share of the brokers that may be down. One broker always may.
	MaxDownPercent int `json:"maxDownPercent"`
	// Excluded lists the topics that stay where they are. An entry that ends in * is a prefix.
	Excluded []string `json:"excluded"`
}

// DefaultPolicy returns the defaults of the sluice.balance configs.
func DefaultPolicy() Policy {
	const defaultSegmentBytes = 1 << 30
	return Policy{TolerancePercent: 10, SlackBytes: defaultSegmentBytes, MaxDiskPercent: 85, MaxDownPercent: 20}
}

// fillPercent returns the usage up to which a disk gets replicas by choice. It is below the limit, so
// that a replica does not have to leave again as soon as it grows.
func (p *Policy) fillPercent() int {
	const margin = 5
	if p.MaxDiskPercent >= 100 { // none ever has to leave
		return 100
	}
	return p.MaxDiskPercent - margin
}

func (p *Policy) excludes(topic string) bool {
	return len(p.Drain) == 0 && slices.ContainsFunc(p.Excluded, func(entry string) bool {
		prefix, isPrefix := strings.CutSuffix(entry, "*")
		return topic == entry || isPrefix && strings.HasPrefix(topic, prefix)
	})
}

// tolerance returns the largest accepted difference from one broker to another.
func (p *Policy) tolerance(mean float64, atLeast int64) int64 {
	return max(atLeast, int64(mean*float64(p.TolerancePercent)/100))
}
