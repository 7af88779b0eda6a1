package clients

import "slices"

// A knownSymptom is what some events may do to some libraries on Sluice.
type knownSymptom struct {
	events, libraries []string
	symptoms          outcome
}

var (
	dataLosses = []string{"restart-without-data", "new-cluster"}
	outages    = slices.Concat(dataLosses, []string{"restart", "crash", "all-nodes-stop"})
)

// knownSymptoms has all that TestEvents allows. Each entry gives its cause, and why no response avoids it.
var knownSymptoms = []knownSymptom{
	// After a lost connection, Sarama's retryBatch looks the leader up, and fails the batch if no broker
	// responds to the retries of Metadata.Retry, which take under a second. The broker is down meanwhile.
	{events: outages, libraries: []string{"sarama"}, symptoms: outcome{writeFails}},
	// KafkaJS gives up after five attempts to connect, which take about ten seconds. It then takes the
	// batch's sequences back (sendMessages.js), although the broker may have stored it. Its next batch
	// passes for a retry: the broker cannot compare the two, because a retry gets new timestamps.
	{events: outages, libraries: []string{"kafkajs"}, symptoms: outcome{writeFails, recordLost}},
	// KafkaJS looks the coordinator up before each request, and does not retry an EndTxn that gets
	// NOT_COORDINATOR (commit in eosManager/index.js). Its producer then stays in that transaction.
	{events: []string{"coordinator-move"}, libraries: []string{"kafkajs"}, symptoms: outcome{writeFails, producerStops}},
	// franz-go never adopts a new topic ID (recreatedFrom in its metadata.go), until the application purges
	// the topic. Keeping the old ID would hide from every client that the records are gone.
	{
		events: append([]string{"recreated-topic"}, dataLosses...), libraries: []string{"franz-go", "franz-go-848"},
		symptoms: outcome{writeFails, producerStops, consumerStops},
	},
	// librdkafka keeps a partition's position and leader epoch when the topic's ID changes
	// (rd_kafka_topic_metadata_update). A broker without data cannot know either.
	{events: dataLosses, libraries: []string{"librdkafka", "librdkafka-848"}, symptoms: outcome{consumerStops, recordUnread}},
	// aiokafka numbers a batch when it sends it (_pop_batch), and neither takes the numbers back nor changes
	// its epoch if the batch is rejected. Its next batch then follows a gap. Accepting that would let any
	// producer's batch overtake one that is still to be retried.
	{events: []string{"rejected-record"}, libraries: []string{"aiokafka"}, symptoms: outcome{writeFails, producerStops}},
}

func knownOutcome(event, library string) (all outcome) {
	for _, known := range knownSymptoms {
		if slices.Contains(known.events, event) && slices.Contains(known.libraries, library) {
			all = append(all, known.symptoms...)
		}
	}
	return all
}
