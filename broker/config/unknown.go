package config

import "strings"

// unknownKey returns advice for an unknown broker key.
func unknownKey(key string) string {
	if why, ok := retired[key]; ok {
		return "not a Kafka 4.4 config: " + why
	}
	if row := topicTable.byName[key]; row != nil {
		if len(row.Synonyms) > 0 && row.Synonyms[0].Name != key {
			return "a topic config; the broker's default for it is " + row.Synonyms[0].Name
		}
		return "a topic config, not a broker config"
	}
	if name := nearest(key); name != "" {
		return "unknown config; did you mean " + name + "?"
	}
	return "unknown config"
}

// retired maps keys from before Kafka 4.0 to advice.
var retired = map[string]string{
	"zookeeper.connect":                          "ZooKeeper is not used; the controllers store the metadata",
	"zookeeper.connection.timeout.ms":            "ZooKeeper is not used; the controllers store the metadata",
	"zookeeper.session.timeout.ms":               "ZooKeeper is not used; the controllers store the metadata",
	"zookeeper.set.acl":                          "ZooKeeper is not used; the controllers store the metadata",
	"zookeeper.max.in.flight.requests":           "ZooKeeper is not used; the controllers store the metadata",
	"zookeeper.metadata.migration.enable":        "ZooKeeper is not used; the controllers store the metadata",
	"broker.id.generation.enable":                "use node.id",
	"reserved.broker.max.id":                     "use node.id",
	"inter.broker.protocol.version":              "the protocol level is the feature metadata.version",
	"log.message.format.version":                 "the log always uses message format v2",
	"log.message.downconversion.enable":          "records are always converted for old consumers",
	"log.message.timestamp.difference.max.ms":    "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
	"control.plane.listener.name":                "use controller.listener.names",
	"controlled.shutdown.max.retries":            "controlled shutdown has no retry settings",
	"controlled.shutdown.retry.backoff.ms":       "controlled shutdown has no retry settings",
	"leader.imbalance.per.broker.percentage":     "preferred leader elections have no imbalance threshold",
	"group.coordinator.new.enable":               "there is one group coordinator",
	"offsets.commit.required.acks":               "offsets are always committed with acks=all",
	"password.encoder.secret":                    "stored passwords are not encoded",
	"metadata.log.min.cleanable.dirty.ratio":     "the metadata log is not compacted",
	"advertised.host.name":                       "use advertised.listeners",
	"advertised.port":                            "use advertised.listeners",
	"host.name":                                  "use listeners",
	"port":                                       "use listeners",
	"quota.producer.default":                     "use client quotas",
	"quota.consumer.default":                     "use client quotas",
	"replication.factor":                         "use default.replication.factor",
	"replica.fetch.max.wait.ms":                  "use replica.fetch.wait.max.ms",
	"replica.high.watermark.checkpoint.interval": "use replica.high.watermark.checkpoint.interval.ms",
}

// nearest returns the broker key closest to a misspelt one, or "" if none is close.
func nearest(key string) string {
	key = strings.ToLower(strings.NewReplacer("_", ".", "-", ".").Replace(key))
	best, bestDistance := "", max(len(key)/4, 2)+1
	for _, row := range brokerTable.rows {
		if d := distance(key, row.Name, bestDistance); d < bestDistance {
			best, bestDistance = row.Name, d
		}
	}
	return best
}

// distance returns the edit distance between a and b, counting transpositions, capped at limit.
func distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	previous2 := make([]int, len(b)+1)
	previous := make([]int, len(b)+1)
	current := make([]int, len(b)+1)
	for j := range previous {
		previous[j] = j
	}
	for i := 1; i <= len(a); i++ {
		current[0] = i
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			d := min(previous[j]+1, current[j-1]+1, previous[j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d = min(d, previous2[j-2]+1)
			}
			current[j] = d
		}
		previous2, previous, current = previous, current, previous2
	}
	return previous[len(b)]
}
