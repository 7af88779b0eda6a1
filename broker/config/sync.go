package config

// syncKey is both a topic's config and the brokers' default for it.
const syncKey = "sluice.sync.enable"

var syncTopicRows = []Row{
	{Name: syncKey, Type: Boolean, Default: "true", Internal: true, Synonyms: same(syncKey),
		Doc: "Whether a record is synced to disk before it is acknowledged or shown, and acks=1 waits for the ISR. " +
			"`false` gives Kafka's acknowledgements, which a power failure or a change of leader can undo. Internal topics, and those with `flush.messages=1`, always sync."},
}
