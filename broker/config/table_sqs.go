package config

import "sluice/protocol/ext/queuewire"

// Apache Kafka has none of these configs. They are Internal, like those of queues.

var sqsBrokerRows = []Row{
	{Name: "sluice.sqs.address", Type: String, NoDefault: true, Internal: true,
		Doc: "The HOST:PORT on which a broker serves the Amazon SQS API; if unset, it does not."},
	{Name: "sluice.sqs.listener.name", Type: String, NoDefault: true, Internal: true,
		Doc: "The listener whose certificate and logins the SQS endpoint uses; if unset, the first client listener that authenticates."},
	{Name: "sluice.sqs.strict.enable", Type: Boolean, Default: "false", Internal: true,
		Doc: "Whether the SQS endpoint has Amazon's 60-second pauses, and refuses the harmless parameters that Amazon refuses."},
}

var sqsTopicRows = []Row{
	{Name: queuewire.DeadLetterSources, Type: List, Valid: AnyList, Internal: true,
		Doc: "The share groups that may write dead letters to the topic although its name lacks `errors.deadletterqueue.topic.name.prefix`."},
}

var sqsGroupRows = []Row{
	{Name: queuewire.SQSAttributes, Type: String, Internal: true,
		Doc: "The queue's SQS attributes that have no config of their own, as JSON. The SQS endpoint maintains it."},
	{Name: queuewire.SQSTags, Type: String, Internal: true,
		Doc: "The queue's SQS tags, as JSON. The SQS endpoint maintains it."},
	{Name: queuewire.SQSMoves, Type: String, Internal: true,
		Doc: "The queue's SQS message move tasks of release 0.3, as JSON. The queue's next task takes them to `__sluice_state`."},
	{Name: queuewire.SQSCancelMove, Type: String, Internal: true,
		Doc: "The SQS message move task of release 0.3 that was cancelled last."},
}
