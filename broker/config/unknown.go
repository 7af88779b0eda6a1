package config

import (
	"strings"

	"sluice/internal/spelling"
	"sluice/protocol/kafkaversion"
)

// noAdvice is the result of unknownKey for a key that resembles no config.
const noAdvice = "unknown config"

// unknownKey returns advice for an unknown broker key.
func unknownKey(key string) string {
	if removed, _, ok := kafkaversion.Removal(false, key); ok {
		return "not a Kafka 4.4 config: " + removed.Advice
	}
	if why, ok := mistaken[key]; ok {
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
	return noAdvice
}

// resemblesConfig reports whether an unknown key was probably meant for a broker.
func resemblesConfig(key string) bool {
	return strings.HasPrefix(key, listenerPrefix) || unknownKey(key) != noAdvice
}

// mistaken maps keys that settings often have, although no release of Kafka does, to advice.
var mistaken = map[string]string{
	"metadata.log.min.cleanable.dirty.ratio":     "the metadata log is not compacted",
	"replication.factor":                         "use default.replication.factor",
	"replica.fetch.max.wait.ms":                  "use replica.fetch.wait.max.ms",
	"replica.high.watermark.checkpoint.interval": "use replica.high.watermark.checkpoint.interval.ms",
}

// nearest returns the broker key closest to a misspelt one, or "" if none is close.
func nearest(key string) string {
	key = strings.ToLower(strings.NewReplacer("_", ".", "-", ".").Replace(key))
	best, bestDistance := "", max(len(key)/4, 2)+1
	for _, row := range brokerTable.rows {
		if d := spelling.Distance(key, row.Name, bestDistance); d < bestDistance {
			best, bestDistance = row.Name, d
		}
	}
	return best
}
