package provision

// Many topics in one request. A topic that fails there gets a request of its own, which explains or overcomes that.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/setup"
	"sluice/client"
)

// createTopics is kadm's, for topics that differ in their settings.
func (c *connection) createTopics(ctx context.Context, topics []setup.Topic, validateOnly bool) (kadm.CreateTopicResponses, error) {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.ValidateOnly = validateOnly
	for _, t := range topics {
		entry := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: cmp.Or(t.Partitions, -1), ReplicationFactor: cmp.Or(t.Replicas, -1)}
		for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
			entry.Configs = append(entry.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(t.Configs[key])})
		}
		request.Topics = append(request.Topics, entry)
	}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	results := kadm.CreateTopicResponses{}
	for _, t := range response.Topics {
		results[t.Topic] = kadm.CreateTopicResponse{NumPartitions: t.NumPartitions, Err: kerr.ErrorForCode(t.ErrorCode), ErrMessage: client.Text(t.ErrorMessage)}
	}
	return results, nil
}

// validations reads ahead the cluster's verdicts on the file's topics.
type validations struct {
	topics  []setup.Topic
	index   map[string]int // of topics
	end     int            // the first of them that no request has had
	results kadm.CreateTopicResponses
}

func newValidations(topics []setup.Topic) validations {
	v := validations{topics: topics, index: map[string]int{}, results: kadm.CreateTopicResponses{}}
	for i, t := range slices.Backward(topics) {
		v.index[t.Name] = i
	}
	return v
}

// validateTopic returns the partitions that a new topic would get, as createTopic does.
func (p *planner) validateTopic(ctx context.Context, t setup.Topic) (int32, error) {
	v := &p.known.validations
	i, listed := v.index[t.Name]
	if len(v.topics) < client.Many || !listed || v.topics[i].Layout != t.Layout || !maps.Equal(v.topics[i].Configs, t.Configs) {
		return p.createTopic(ctx, t, true)
	}
	if i >= v.end {
		ctx, cancel := client.WithHalfTheTime(ctx)
		defer cancel()
		v.end = min(i+client.NamesPerRead, len(v.topics))
		results, _ := p.createTopics(ctx, v.topics[i:v.end], true)
		maps.Copy(v.results, results)
	}
	if r, found := v.results[t.Name]; found && r.Err == nil {
		return r.NumPartitions, nil
	}
	return p.createTopic(ctx, t, true)
}

// creations gathers the topics of the steps that wait for an earlier request. They wait on channels,
// because a test's virtual time stands still while a goroutine waits for a mutex.
type creations struct {
	mu   sync.Mutex
	last *creation // nil before the first
}

// A creation is one request, which the step of its first topic sends.
type creation struct {
	topics []setup.Topic // guarded by creations.mu
	sent   bool          // guarded by creations.mu; once it is set, topics is final

	done    chan struct{} // closed once results is set
	results kadm.CreateTopicResponses
}

// create reports whether a topic has been created.
func (all *creations) create(ctx context.Context, c *connection, t setup.Topic) bool {
	all.mu.Lock()
	previous := all.last
	if previous == nil || previous.sent || len(previous.topics) == client.NamesPerRead {
		all.last = &creation{done: make(chan struct{})}
	}
	batch := all.last
	batch.topics = append(batch.topics, t)
	all.mu.Unlock()
	if batch != previous {
		if previous != nil {
			<-previous.done
		}
		all.mu.Lock()
		batch.sent = true
		all.mu.Unlock()
		batch.results, _ = c.createTopics(ctx, batch.topics, false)
		close(batch.done)
	}
	<-batch.done
	r, found := batch.results[t.Name]
	return found && r.Err == nil
}
