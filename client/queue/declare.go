package queue

// The Spec of an existing queue.

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/protocol/ext/queuewire"
)

// SpecOf returns a Spec that gives a queue the same group configs. It has no settings of topics.
func SpecOf(d Description) Spec {
	duration := func(text string) time.Duration {
		ms, _ := strconv.ParseInt(text, 10, 40) // 0 if unset
		return time.Duration(ms) * time.Millisecond
	}
	list := func(key string) []string {
		return strings.FieldsFunc(d.Configs[key], func(r rune) bool { return r == ',' })
	}
	s := Spec{
		Name: d.Name, FIFO: d.Configs[queuewire.KeyOrder] == "true" && d.Configs[queuewire.DedupHeader] != "",
		Delay: duration(d.Configs[queuewire.DelayMs]), Backoff: duration(d.Configs[queuewire.BackoffMs]), TTL: duration(d.Configs[queuewire.TTLMs]),
		Lock: duration(queuewire.Lock.In(d.Configs)), Bind: list(queuewire.FilterKey), BindHeaders: list(queuewire.FilterHeaders),
		NoDeadLetters: d.DeadLetterTopic == "", DeadLettersReady: d.toQueue,
		Stated: FieldBackoff, // a new queue would have one
	}
	if s.Backoff > 0 {
		s.MaxBackoff = duration(d.Configs[queuewire.BackoffMaxMs])
	}
	s.AnyHeader = d.Configs[queuewire.FilterMatch] == "any" && len(s.BindHeaders) > 0
	s.MaxDeliveries, _ = strconv.Atoi(queuewire.Deliveries.In(d.Configs)) // 0 if unset
	if d.DeadLetterTopic != defaultDeadLetterTopic(d.Name) || d.toQueue {
		s.DeadLetterTopic = d.DeadLetterTopic
	}
	if len(d.Topics) > 0 && !slices.Contains(d.Topics, d.Name) {
		s.Topic = d.Topics[0]
	}
	implied := s.groupConfigs()
	s.Configs = map[string]string{}
	maps.Copy(s.Configs, d.Configs)
	for key := range implied {
		s.Configs[key] = d.Configs[key] // "" if the queue lacks it
	}
	maps.DeleteFunc(s.Configs, func(key, value string) bool { return implied[key] == value })
	return s
}

// AdoptTopicConfigs sets the fields of a Spec that give the queue's own topic these configs. If Create
// would add others, it changes nothing and returns false.
func (s *Spec) AdoptTopicConfigs(configs map[string]string) bool {
	trial := Spec{Name: s.Name, DeleteOnAck: configs[queuewire.DeleteOnAck] == "true"}
	implied := trial.sourceConfigs()
	for key := range implied {
		if _, set := configs[key]; !set {
			return false
		}
	}
	s.DeleteOnAck = trial.DeleteOnAck
	s.TopicConfigs = maps.Clone(configs)
	maps.DeleteFunc(s.TopicConfigs, func(key, value string) bool { return implied[key] != nil && *implied[key] == value })
	return true
}
