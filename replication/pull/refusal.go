package pull

import "github.com/twmb/franz-go/pkg/kerr"

// A leader refuses fetches until it has learned that it leads. A node that is not the leader, but has
// the address that the leader advertises, refuses them for ever.
const (
	refusalGraceMs  = 10_000
	refusalRepeatMs = 5 * 60_000
)

// noteRefusal records an error response to a partition's fetch, and reports errors that have lasted.
func (p *Plan) noteRefusal(one *part, errorCode int16, nowMs int64) {
	if one.graceEndMs == 0 {
		one.graceEndMs = nowMs + refusalGraceMs
	}
	if nowMs < one.graceEndMs || nowMs < p.quietUntilMs {
		return
	}
	p.quietUntilMs = nowMs + refusalRepeatMs // or each partition and retry would be logged
	p.settings.Tell(Event{
		Key: one.Key, Topic: one.Topic, Err: kerr.ErrorForCode(errorCode),
		What: "the node at the leader's address keeps refusing fetches; check the leader's advertised.listeners and its log",
	})
}
