package attribute

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"sluice/internal/strictjson"
	"sluice/protocol/ext/queuewire"
)

// MaxReceives is the highest maxReceiveCount.
const MaxReceives = 1000

const (
	defaultMaxReceives = 10
	maxAllowedSources  = 10
)

type redrivePolicy struct {
	Target      string      `json:"deadLetterTargetArn"`
	MaxReceives json.Number `json:"maxReceiveCount"` // clients send a number or a string
}

func getRedrive(s *Settings, region string) string {
	receives := cmp.Or(s.Redrive.MaxReceives, s.SelfReceives)
	if receives == 0 {
		return ""
	}
	arn := s.TargetARN
	if named, _ := queuewire.QueueOfARN(arn); s.Redrive.Target != "" && named != s.Redrive.Target { // a Kafka client or release 0.3 has set it
		arn = ARN(region, s.Redrive.Target)
	}
	policy, _ := json.Marshal(redrivePolicy{arn, json.Number(strconv.FormatInt(receives, 10))}) // plain data
	return string(policy)
}

func setRedrive(s *Settings, value string) error {
	s.SelfReceives = 0
	if value == "" {
		s.Redrive = Redrive{}
		s.TargetARN = ""
		return nil
	}
	policy := redrivePolicy{MaxReceives: json.Number(strconv.Itoa(defaultMaxReceives))}
	if strictjson.UnmarshalForeign([]byte(value), &policy) != nil {
		return errors.New("it must be a JSON object with deadLetterTargetArn and maxReceiveCount")
	}
	target, ok := queuewire.QueueOfARN(policy.Target)
	if !ok {
		return errors.New("deadLetterTargetArn must be the ARN of a queue")
	}
	count, err := policy.MaxReceives.Int64()
	if err != nil || count < 1 || count > MaxReceives {
		return fmt.Errorf("maxReceiveCount must be a number from 1 to %d", MaxReceives)
	}
	s.Redrive = Redrive{target, count}
	s.TargetARN = policy.Target
	return nil
}

// WithoutLoop returns the settings of a queue whose redrive policy may name that queue. Such a policy reads
// back, but moves nothing: a message is already in its dead-letter queue.
func (s Settings) WithoutLoop(queue string) Settings {
	if s.Redrive.Target == queue {
		s.SelfReceives = s.Redrive.MaxReceives
		s.Redrive = Redrive{}
	}
	return s
}

func storeRedrive(s *Settings, configs map[string]string) {
	configs[queuewire.DeadLetterTopic] = s.Redrive.Target
	configs[queuewire.Lossless] = "true"
	configs[queuewire.MaxDeliveries] = strconv.FormatInt(s.Redrive.MaxReceives, 10)
	if s.Redrive == (Redrive{}) {
		configs[queuewire.MaxDeliveries] = strconv.Itoa(queuewire.Unlimited)
	}
}

func checkAllowPolicy(value string) error {
	var p queuewire.AllowPolicy
	switch {
	case value == "":
		return nil
	case strictjson.UnmarshalForeign([]byte(value), &p) != nil, !slices.Contains([]string{"allowAll", "denyAll", "byQueue"}, p.Permission):
		return errors.New("redrivePermission must be allowAll, denyAll or byQueue")
	case (p.Permission == "byQueue") != (len(p.Sources) > 0), len(p.Sources) > maxAllowedSources:
		return fmt.Errorf("byQueue, and no other permission, needs 1 to %d sourceQueueArns", maxAllowedSources)
	}
	return nil
}

// AllowsSource reports whether the queue's RedriveAllowPolicy lets another queue name it as its target.
func (s Settings) AllowsSource(queue string) bool {
	return queuewire.PolicyAllows(s.AllowPolicy, queue)
}
