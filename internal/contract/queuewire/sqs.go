package queuewire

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
// controller refuses the resource with INVALID_UPDATE_VERSION. Kafka and release 0.3 ignore it.
type Expect struct {
	Value []byte `json:"value"` // empty for a config that is not set
}

// DeadLetterSources is the topic config that admits the dead letters of other queues to a queue.
const DeadLetterSources = "sluice.queue.dead.letter.sources"
