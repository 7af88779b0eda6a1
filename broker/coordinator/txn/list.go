package txn

import (
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Describe returns the state of a transactional id.
func (m *Machine) Describe(transactionalID string) kmsg.DescribeTransactionsResponseTransactionState {
	d := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: transactionalID}
	t := m.transactions[transactionalID]
	if t == nil {
		d.ErrorCode = kerr.TransactionalIDNotFound.Code
		return d
	}
	d.State = t.status.String()
	d.TimeoutMillis = t.timeoutMs
	d.StartTimestamp = t.startMs
	d.ProducerID, d.ProducerEpoch = int64(t.producerID), int16(t.epoch)
	partitions := t.partitions
	if t.completion != nil {
		partitions = t.completion.unmarked
	}
	for _, p := range partitions {
		d.Topics = append(d.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic, Partitions: slices.Clone(p.Partitions)})
	}
	return d
}

// States counts transactional ids by state, including states with none.
func (m *Machine) States() map[string]int {
	states := make(map[string]int, len(statusNames))
	for _, name := range statusNames {
		states[name] = 0
	}
	for _, t := range m.transactions {
		states[t.status.String()]++
	}
	return states
}

// A Filter says which transactional ids are to be listed. The zero value lists none; see NewFilter.
type Filter struct {
	producerIDs map[int64]bool  // nil: all
	statuses    map[string]bool // nil: all
	longerMs    int64           // below 0: all
	pattern     *regexp.Regexp  // of the whole id; nil: all
}

// NewFilter parses a request's filters and returns the unknown state names. It fails on an invalid
// pattern.
func NewFilter(req *kmsg.ListTransactionsRequest) (f *Filter, unknownStates []string, err error) {
	f = &Filter{longerMs: req.DurationFilterMillis}
	if len(req.ProducerIDFilters) > 0 {
		f.producerIDs = make(map[int64]bool, len(req.ProducerIDFilters))
	}
	for _, id := range req.ProducerIDFilters {
		f.producerIDs[id] = true
	}
	if len(req.StateFilters) > 0 {
		f.statuses = map[string]bool{}
	}
	for _, name := range req.StateFilters {
		if !f.statuses[name] && !slices.Contains(statusNames[:], name) && !slices.Contains(transientStatusNames[:], name) {
			unknownStates = append(unknownStates, name)
		}
		f.statuses[name] = true
	}
	if p := req.TransactionalIDPattern; p != nil && *p != "" {
		if _, err = regexp.Compile(*p); err == nil {
			f.pattern, err = regexp.Compile(`\A(?:` + *p + `)\z`)
		}
		if err != nil {
			return nil, nil, kerr.InvalidRegularExpression
		}
	}
	return f, unknownStates, nil
}

// List returns the transactional ids that the filter lets through, by id.
func (m *Machine) List(nowMs int64, f *Filter) []kmsg.ListTransactionsResponseTransactionState {
	var listed []kmsg.ListTransactionsResponseTransactionState
	for _, id := range m.ids() {
		t := m.transactions[id]
		switch {
		case f.producerIDs != nil && !f.producerIDs[int64(t.producerID)]:
		case f.statuses != nil && !f.statuses[t.status.String()]:
		case f.longerMs >= 0 && nowMs-t.startMs <= f.longerMs:
		case f.pattern != nil && !f.pattern.MatchString(id):
		default:
			l := kmsg.NewListTransactionsResponseTransactionState()
			l.TransactionalID, l.ProducerID, l.TransactionState = id, int64(t.producerID), t.status.String()
			listed = append(listed, l)
		}
	}
	return listed
}
