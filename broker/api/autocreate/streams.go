package autocreate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

const (
	// maxStreamsAttempts limits the groups whose creation is in progress or has recently failed.
	maxStreamsAttempts = 1_000
	// maxStreamsPartitions limits the partitions in one request, as the controller does. Later
	// heartbeats create the remaining topics.
	maxStreamsPartitions = 10_000
	streamsRetryMs       = 5_000
	maxReportedFailures  = 3
)

// StreamsTopics creates the repartition and changelog topics of streams groups. The zero value is
// ready for use.
type StreamsTopics struct {
	mu       sync.Mutex                // guards attempts
	attempts map[string]streamsAttempt // by group ID
}

type streamsAttempt struct {
	startedMs int64
	running   bool
	failure   string
}

// Create starts to create a group's topics, unless an attempt is running or has just failed. It
// does not wait, and returns the reason why the last attempt failed, if it did.
func (s *StreamsTopics) Create(c Creator, nowMs int64, groupID string, topics []kmsg.TopicInfo) (failure string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attempts == nil {
		s.attempts = map[string]streamsAttempt{}
	}
	over := func(_ string, a streamsAttempt) bool {
		return !a.running && (nowMs < a.startedMs || nowMs-a.startedMs >= streamsRetryMs)
	}
	last := s.attempts[groupID]
	if len(s.attempts) >= maxStreamsAttempts {
		maps.DeleteFunc(s.attempts, over)
	}
	if !over(groupID, last) || len(s.attempts) >= maxStreamsAttempts {
		return last.failure
	}
	s.attempts[groupID] = streamsAttempt{startedMs: nowMs, running: true, failure: last.failure}
	go func() {
		failure := c.createForStreams(groupID, topics)
		if failure != "" && failure != last.failure {
			c.Log.failures.Warn("failed to create the internal topics of a streams group", zap.String("group", groupID), zap.String("reason", failure))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if failure == "" {
			delete(s.attempts, groupID)
		} else {
			s.attempts[groupID] = streamsAttempt{startedMs: nowMs, failure: failure}
		}
	}()
	return last.failure
}

func (c Creator) createForStreams(groupID string, topics []kmsg.TopicInfo) (failure string) {
	var entries []kmsg.CreateTopicsRequestTopic
	partitions := 0
	for i, t := range topics {
		if partitions += int(t.NumPartitions); partitions > maxStreamsPartitions && i > 0 {
			break
		}
		entry := kmsg.CreateTopicsRequestTopic{Topic: t.Topic, NumPartitions: t.NumPartitions, ReplicationFactor: cmp.Or(t.ReplicationFactor, -1)}
		for _, config := range t.Configs {
			entry.Configs = append(entry.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Key, Value: &config.Value})
		}
		entries = append(entries, entry)
	}
	results, err := c.send(context.Background(), entries, false)
	if err != nil {
		return err.Error()
	}
	var failures []string
	created := 0
	for _, t := range results {
		if t.ErrorCode == 0 {
			created++
		} else if t.ErrorCode != kerr.TopicAlreadyExists.Code && len(failures) < maxReportedFailures {
			reason := cmp.Or(t.ErrorMessage, &kerr.TypedErrorForCode(t.ErrorCode).Description)
			failures = append(failures, fmt.Sprintf("%s (%.1000s)", t.Topic, *reason))
		}
	}
	if created > 0 {
		c.Log.events.Info("created the internal topics of a streams group", zap.String("group", groupID), zap.Int("count", created))
	}
	return strings.Join(failures, ", ")
}
