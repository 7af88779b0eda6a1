package queuewire

// Group configs in which the SQS endpoint keeps what has no meaning for a Kafka client.
const (
	SQSAttributes = GroupPrefix + "sqs.attributes"
	SQSTags       = GroupPrefix + "sqs.tags"
	SQSMoves      = GroupPrefix + "sqs.move.tasks"
	SQSCancelMove = GroupPrefix + "sqs.move.cancel"
)

// DeadLetterSources is the topic config that admits the dead letters of other queues to a queue.
const DeadLetterSources = "sluice.queue.dead.letter.sources"
