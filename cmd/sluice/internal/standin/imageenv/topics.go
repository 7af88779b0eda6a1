package imageenv

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Topic is one entry of KAFKA_CREATE_TOPICS.
type Topic struct {
	Name       string
	Partitions int32 // 0 selects the broker's default
	Replicas   int16 // 0 selects the broker's default
	Configs    map[string]string
}

// topicEntry matches NAME[:PARTITIONS[:REPLICAS[:POLICY]]] and any trailing "--config KEY=VALUE".
// Those work in wurstmeister's image because it evaluates the entry as a command line.
var topicEntry = regexp.MustCompile(`^([\w.-]+)(?::([1-9]\d{0,8})(?::([1-9]\d{0,3})(?::([a-z,]*))?)?)?((?:\s+--config[= ][\w.]+=\S+)*)$`)

func (t *translation) parseTopics() error {
	separator := cmp.Or(t.vars["KAFKA_CREATE_TOPICS_SEPARATOR"], ",")
	if separator == `$'\n'` { // the shell syntax that wurstmeister's README suggests
		separator = "\n"
	}
	// In the list form of a Compose file, quotes become part of the value.
	list := strings.Trim(cmp.Or(t.vars["KAFKA_CREATE_TOPICS"], t.vars["CREATE_TOPICS"]), `"' `)
	for _, entry := range split(list, separator) {
		fields := topicEntry.FindStringSubmatch(entry)
		if fields == nil {
			return fmt.Errorf("KAFKA_CREATE_TOPICS: %q: want NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]", entry)
		}
		partitions, _ := strconv.Atoi(fields[2]) // empty, or digits that fit
		replicas, _ := strconv.Atoi(fields[3])
		topic := Topic{Name: fields[1], Partitions: int32(partitions), Replicas: int16(replicas), Configs: map[string]string{}}
		if fields[4] != "" {
			topic.Configs["cleanup.policy"] = fields[4]
		}
		for word := range strings.FieldsSeq(fields[5]) {
			if key, value, ok := strings.Cut(strings.TrimPrefix(word, "--config="), "="); ok {
				topic.Configs[key] = value
			}
		}
		t.Topics = append(t.Topics, topic)
	}
	return nil
}
