// Package attribute maps the attributes of an SQS queue to the configs of its share group. It has no
// state.
//
// An attribute with a counterpart among the queue configs lives in that config, so Kafka's workers obey
// it and any admin client can change it. The others share queuewire.SQSAttributes.
package attribute

import (
	"encoding/json"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
)

// Account is the AWS account in every URL and ARN.
const Account = "123456789012"

// FIFOSuffix ends the name of a FIFO queue that SQS clients create.
const FIFOSuffix = ".fifo"

// The limits of SQS, in seconds.
const (
	MaxVisibility = 12 * 60 * 60
	MaxWait       = 20
	maxRetention  = 14 * 24 * 60 * 60
)

// Settings are a queue's attributes. They can be compared with ==.
type Settings struct {
	FIFO                         bool
	Visibility, Delay, Retention int64 // seconds
	Redrive                      Redrive
	Own
}

// Redrive is a redrive policy. The zero value is none.
type Redrive struct {
	Target      string // a queue
	MaxReceives int64
}

// Own holds the attributes that have no config of their own. It is stored as JSON, so its fields may
// be added to but not changed.
type Own struct {
	Wait         int64 `json:"wait,omitempty"` // seconds
	MaxBytes     int64 `json:"maxBytes"`
	NoVisibility bool  `json:"noVisibility,omitempty"` // VisibilityTimeout is 0, and the lock has its minimum

	ContentDedup    bool   `json:"contentDedup,omitempty"`
	DedupScope      string `json:"dedupScope"`
	ThroughputLimit string `json:"throughputLimit"`

	Policy      string `json:"policy,omitempty"`
	AllowPolicy string `json:"redriveAllowPolicy,omitempty"`
	KeyReuse    int64  `json:"keyReuse,omitempty"`  // seconds; infrastructure tools always send it
	TargetARN   string `json:"targetArn,omitempty"` // of the redrive policy, as the client wrote it
	// SelfReceives is the maxReceiveCount of a redrive policy that names the queue itself, or else 0.
	SelfReceives int64 `json:"selfReceives,omitempty"`
	// PurgedMs is the time of the last purge that ended the deduplication IDs, or 0.
	PurgedMs int64 `json:"purgedMs,omitempty"`

	// Only a development broker accepts these two, and it encrypts nothing.
	ManagedSSE bool   `json:"managedSse,omitempty"`
	KMSKey     string `json:"kmsKey,omitempty"`

	Created  int64 `json:"created"` // Unix seconds; 0 for a queue that SQS did not create
	Modified int64 `json:"modified"`
}

// ScopeGroup is the value of Own.DedupScope under which IDs match only within a message group.
const ScopeGroup = "messageGroup"

// Defaults returns the settings of a new standard queue.
func Defaults() Settings {
	return Settings{Visibility: 30, Retention: 4 * 24 * 60 * 60, MaxBytes: sqswire.MaxBytes, DedupScope: "queue", ThroughputLimit: "perQueue"}
}

// FromConfigs returns the settings of a group that is a queue. Its dead-letter topic counts as a
// redrive policy only if deliveries are limited, and an SQS client has named it or isQueue accepts it.
func FromConfigs(broker *config.Broker, configs map[string]string, isQueue func(name string) bool) Settings {
	features, delivery := broker.Queue(configs), broker.ShareDelivery(configs)
	s := Defaults()
	if json.Unmarshal([]byte(configs[queuewire.SQSAttributes]), &s.Own) != nil || s.MaxBytes > sqswire.MaxBytes || s.Wait > MaxWait {
		s.Own = Defaults().Own // unset, or edited by hand
	}
	s.FIFO = features.KeyOrder
	s.Delay = features.DelayMs / 1000
	s.Visibility = int64(delivery.LockDurationMs) / 1000
	s.NoVisibility = s.NoVisibility && s.Visibility == 1
	if s.NoVisibility {
		s.Visibility = 0
	}
	s.Retention = features.TTLMs / 1000
	if features.TTLMs == 0 {
		s.Retention = maxRetention // the nearest to "for ever" that clients expect
	}
	named, ok := queuewire.QueueOfARN(s.TargetARN)
	toQueue := ok && named == delivery.DeadLetterTopic || isQueue(delivery.DeadLetterTopic)
	if toQueue && delivery.DeadLetterTopic != "" && delivery.DeliveryLimit <= queuewire.MaxDeliveryCount {
		s.Redrive = Redrive{Target: delivery.DeadLetterTopic, MaxReceives: int64(delivery.DeliveryLimit)}
	}
	return s
}

// ARN returns the ARN of a queue.
func ARN(region, queue string) string { return "arn:aws:sqs:" + region + ":" + Account + ":" + queue }
