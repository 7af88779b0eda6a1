// Package fault holds the faults that tests inject into requests and selects the one that hits a
// request. Package api applies it. A Set is safe for concurrent use.
package fault

import (
	"errors"
	"fmt"

	"sluice/broker/testhook/target"
)

// Drop is when a fault closes the connection.
type Drop string

// The values of Drop.
const (
	DropBefore Drop = "before" // the request has no effect
	DropAfter  Drop = "after"  // the request takes effect, but its response is lost
)

// MaxDelayMs limits delays and throttle times.
const MaxDelayMs = 600_000

// Fault selects requests and says what happens to them. An unset condition matches everything.
type Fault struct {
	ID int64 `json:"id,omitempty" doc:"Assigned by the broker."`

	API       string `json:"api,omitempty" doc:"A Kafka API, such as Produce."`
	Topic     string `json:"topic,omitempty"`
	Partition *int32 `json:"partition,omitempty"`
	Group     string `json:"group,omitempty"`
	ClientID  string `json:"client_id,omitempty"`
	Node      *int32 `json:"node,omitempty" doc:"The node that receives the request."`

	Error      string `json:"error,omitempty" doc:"A Kafka error, such as NOT_ENOUGH_REPLICAS."`
	DelayMs    int32  `json:"delay_ms,omitempty" doc:"The wait before the request is handled."`
	ThrottleMs int32  `json:"throttle_ms,omitempty" doc:"The throttle time of the response."`
	Drop       Drop   `json:"drop,omitempty" doc:"Closes the connection 'before' or 'after' the request takes effect."`

	Count       int64    `json:"count,omitempty" doc:"The maximum number of hits; unlimited if 0."`
	Probability *float64 `json:"probability,omitempty" doc:"Of hitting a matching request, from 0 to 1; 1 if unset."`
	Seed        int64    `json:"seed,omitempty" doc:"The same seed hits the same positions in the sequence of matching requests."`
}

// Status is a fault and the number of requests that it has hit.
type Status struct {
	Fault
	Hits int64 `json:"hits"`
}

// Matches reports whether t meets the topic, partition and group conditions.
func (f *Fault) Matches(t target.Target) bool {
	return (f.Topic == "" || f.Topic == t.Topic) && (f.Group == "" || f.Group == t.Group) &&
		(f.Partition == nil || *f.Partition == t.Partition)
}

// SelectsPartitions reports whether the fault has a topic or partition condition.
func (f *Fault) SelectsPartitions() bool { return f.Topic != "" || f.Partition != nil }

func (f *Fault) validate() error {
	key, knownAPI := target.APIKey(f.API)
	_, knownError := target.ErrorCode(f.Error)
	switch {
	case f.ID != 0:
		return errors.New("id is assigned by the broker")
	case f.API != "" && !knownAPI:
		return fmt.Errorf("unknown api %q: want a name such as Produce or OffsetCommit", f.API)
	case f.Error != "" && !knownError:
		return fmt.Errorf("unknown error %q: want a name such as NOT_ENOUGH_REPLICAS", f.Error)
	case f.Drop != "" && f.Drop != DropBefore && f.Drop != DropAfter:
		return fmt.Errorf("drop %q: want before or after", f.Drop)
	case f.Error == "" && f.Drop == "" && f.DelayMs == 0 && f.ThrottleMs == 0:
		return errors.New("a fault needs an effect: error, delay, throttle or drop")
	case f.Drop != "" && (f.Error != "" || f.ThrottleMs != 0):
		return errors.New("drop sends no response, so it excludes error and throttle")
	case min(f.DelayMs, f.ThrottleMs) < 0 || max(f.DelayMs, f.ThrottleMs) > MaxDelayMs:
		return fmt.Errorf("delay and throttle must be from 0 to %d ms", MaxDelayMs)
	case f.Count < 0 || f.Partition != nil && *f.Partition < 0:
		return errors.New("count and partition must not be negative")
	case f.Probability != nil && !(0 <= *f.Probability && *f.Probability <= 1):
		return errors.New("probability must be from 0 to 1")
	case knownAPI:
		return f.checkScope(target.ScopeOf(key))
	}
	return nil
}

// checkScope rejects a fault that can never hit, because a test would pass without exercising it.
func (f *Fault) checkScope(scope target.Scope) error {
	var condition string
	switch {
	case f.Group != "" && !scope.Group:
		condition = "group"
	case f.Topic != "" && !scope.Topic:
		condition = "topic"
	case f.Partition != nil && !scope.Partition:
		condition = "partition"
	default:
		return nil
	}
	return fmt.Errorf("%s requests cannot be matched by %s: remove that condition, or match by client id", f.API, condition)
}
