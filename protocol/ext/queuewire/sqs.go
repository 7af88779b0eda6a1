package queuewire

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
)

// Group configs in which the SQS endpoint keeps what has no meaning for a Kafka client.
const (
	SQSAttributes = GroupPrefix + "sqs.attributes"
	SQSTags       = GroupPrefix + "sqs.tags"
)

// Group configs in which release 0.3 keeps SQS move tasks.
const (
	SQSMoves      = GroupPrefix + "sqs.move.tasks"
	SQSCancelMove = GroupPrefix + "sqs.move.cancel"
)

// Expect is set on a config of an IncrementalAlterConfigs request. Unless the config has this value, the
// controller refuses the resource with INVALID_UPDATE_VERSION. Kafka ignores it.
type Expect struct {
	Value []byte `json:"value"` // empty for a config that is not set
}

// AccessKey is set on a request about a delegation token by a caller with ALTER on the cluster. CreateDelegationToken
// then makes one that expires at NeverMs, and ExpireDelegationToken takes that of any owner. Kafka ignores it.
type AccessKey struct{}

// NeverMs is the expiry of an access key.
const NeverMs = math.MaxInt64

// DeadLetterSources is the topic config that admits the dead letters of other queues to a queue.
const DeadLetterSources = "sluice.queue.dead.letter.sources"

// AllowPolicy is the RedriveAllowPolicy of an SQS queue.
type AllowPolicy struct {
	Permission string   `json:"redrivePermission"`
	Sources    []string `json:"sourceQueueArns"`
}

// AllowPolicyIn returns the JSON of the AllowPolicy in a queue's group configs, or "".
func AllowPolicyIn(configs map[string]string) string {
	var attributes struct {
		Policy string `json:"redriveAllowPolicy"`
	}
	_ = json.Unmarshal([]byte(configs[SQSAttributes]), &attributes) // unset, or edited by hand
	return attributes.Policy
}

// CreatedBySQS reports whether a group's configs are those of a queue from CreateQueue. Such a queue
// exists only while the topic with its name does.
func CreatedBySQS(configs map[string]string) bool {
	var attributes struct {
		Created int64 `json:"created"`
	}
	_ = json.Unmarshal([]byte(configs[SQSAttributes]), &attributes) // unset, or edited by hand
	return attributes.Created != 0
}

// PolicyAllows reports whether the JSON of an AllowPolicy, which may be empty, admits a queue's dead letters.
func PolicyAllows(policy, queue string) bool {
	if policy == "" {
		return true
	}
	var p AllowPolicy
	if json.Unmarshal([]byte(policy), &p) != nil {
		return false
	}
	return p.Permission == "allowAll" || slices.ContainsFunc(p.Sources, func(arn string) bool {
		source, _ := QueueOfARN(arn)
		return source == queue
	})
}

// QueueOfARN returns the queue that an ARN names, whatever its partition, region and account.
func QueueOfARN(arn string) (queue string, ok bool) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) != 6 || parts[0] != "arn" || parts[2] != "sqs" || parts[5] == "" {
		return "", false
	}
	return parts[5], true
}
