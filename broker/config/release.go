package config

// The configs of another release of Kafka are the tables of this one, with the changes of package
// kafkaversion undone. A config that came later keeps its row, so that all code can read it.

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"sluice/protocol/kafkaversion"
	"sluice/replication/isr"
)

const (
	// KafkaVersionKey selects the release of Kafka that a development broker behaves as.
	KafkaVersionKey = "sluice.kafka.version"
	// LenientKey selects the lenient values of the last release with ZooKeeper, and hides nothing.
	LenientKey = "sluice.lenient.configs"

	maxDifferenceKey = "message.timestamp.difference.max.ms"
)

// release holds the tables by which a node reads its broker and topic configs. It is immutable.
type release struct {
	// version is the release whose values apply, or 0 for this one's.
	version kafkaversion.Version
	// lenient means that only the lenient values apply.
	lenient       bool
	broker, topic *table
}

// releaseOf reads the two keys that select the tables. build reports an invalid value.
func releaseOf(static map[string]string) release {
	if v, err := kafkaversion.Parse(strings.TrimSpace(static[KafkaVersionKey])); err == nil {
		return newRelease(v, false)
	}
	if strings.EqualFold(strings.TrimSpace(static[LenientKey]), "true") {
		return newRelease(kafkaversion.LastWithZooKeeper, true)
	}
	return release{broker: brokerTable, topic: topicTable}
}

func newRelease(v kafkaversion.Version, lenient bool) release {
	broker, topic := copyRows(brokerTable), copyRows(topicTable)
	rows := map[bool]map[string]*Row{false: broker, true: topic}
	for _, later := range kafkaversion.Since(v) {
		for _, c := range later.Removed {
			rows[c.Topic][c.Name] = restoredRow(c, v)
		}
		for _, c := range later.Changed {
			if c.Lenient || !lenient {
				rows[c.Topic][c.Name].undo(c)
			}
		}
		if !lenient {
			hide(broker, later.Added, later.Listed, later.Version)
			hide(topic, later.AddedTopic, later.ListedTopic, later.Version)
		}
	}
	return release{version: v, lenient: lenient, broker: tableOf(broker), topic: tableOf(topic)}
}

func copyRows(t *table) map[string]*Row {
	rows := make(map[string]*Row, len(t.rows))
	for _, row := range t.rows {
		rows[row.Name] = new(*row)
	}
	return rows
}

func tableOf(rows map[string]*Row) *table {
	t := &table{byName: rows}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		t.rows = append(t.rows, rows[name])
	}
	return t
}

func (r *Row) undo(c kafkaversion.Before) {
	if c.Default != nil {
		r.Default = *c.Default
	}
	if c.Min != 0 {
		r.Valid = AtLeast(float64(c.Min))
	}
}

func hide(rows map[string]*Row, added, listed []string, in kafkaversion.Version) {
	for _, name := range slices.Concat(added, listed) {
		rows[name].Internal = true
	}
	for _, name := range added {
		rows[name].addedIn = in
	}
}

// restoredRow returns the row that a removed config had in release v.
func restoredRow(c kafkaversion.Removed, v kafkaversion.Version) *Row {
	row := &Row{Name: c.Name, NoDefault: c.Default == nil, Internal: c.Unlisted, Doc: "Removed in a later release of Kafka: " + c.Advice + ".", restored: true}
	for t := Boolean; t <= Password; t++ {
		if t.String() == c.Type {
			row.Type = t
		}
	}
	if c.Default != nil {
		row.Default = *c.Default
	}
	if !c.Effective {
		row.Ignored = c.Advice
	}
	if c.Topic {
		row.Synonyms = same("log." + c.Name)
	} else if strings.HasPrefix(c.Name, "log.") {
		row.Update = ClusterWide
	}
	switch strings.TrimPrefix(c.Name, "log.") {
	case "inter.broker.protocol.version":
		row.Default, row.NoDefault = kafkaversion.BrokerOf(v).Protocol, false
	case "message.format.version":
		row.Valid = validFunc{"a release, such as 2.8", checkFormatVersion}
	case maxDifferenceKey:
		row.Valid = AtLeast(0)
	}
	return row
}

func checkFormatVersion(r *Row, v value) *Invalid {
	if matched, _ := regexp.MatchString(`^(0\.(8|9|10|11)|[1-3]\.\d)(\.\d+)*(-IV\d)?$`, v.text); !matched { // the pattern is valid
		return invalid(r.Name, v.text, "Version "+v.text+" is not a valid version")
	}
	return nil
}

func checkKafkaVersion(r *Row, v value) *Invalid {
	if _, err := kafkaversion.Parse(v.text); err != nil {
		return invalid(r.Name, v.text, err.Error())
	}
	return nil
}

// KafkaVersion returns the release of Kafka that the broker behaves as, or 0 if none is selected.
func (b *Broker) KafkaVersion() kafkaversion.Version {
	if b.layers.release.lenient {
		return 0
	}
	return b.layers.release.version
}

// brokerRow is the function of that name for this release.
func (r release) brokerRow(key string) *Row {
	if row := r.broker.byName[key]; row != nil {
		return row
	}
	return brokerRow(key)
}

// warnings says how the release changes the meaning of the static configs.
func (r release) warnings(l layers) (all []Warning) {
	if r.lenient {
		all = append(all, Warning{Key: LenientKey, Source: l.origin[LenientKey], Message: fmt.Sprintf(
			"as for every container with ZooKeeper settings, the lenient values of Kafka %v apply to %s, and the configs that Kafka 4 removed are accepted; false turns that off",
			r.version, strings.Join(lenientNames(), ", "))})
	}
	for _, row := range r.broker.rows {
		if source, set := l.origin[row.Name]; set && source != sourceProfile && row.addedIn != 0 && row.Ignored == "" {
			all = append(all, Warning{Key: row.Name, Source: source, Message: fmt.Sprintf(
				"takes effect here, but Kafka %v would ignore it: it came in %v", r.version, row.addedIn)})
		}
	}
	return all
}

func lenientNames() (names []string) {
	for _, later := range kafkaversion.Since(kafkaversion.LastWithZooKeeper) {
		for _, c := range later.Changed {
			if c.Lenient && c.Topic {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// shownClusterDefaults leaves out the default that eligible leader replicas store, if it would outrank a
// static value that somebody has written. It does so too in a release whose new clusters lack them, where
// tools would take it for drift. A 1 that somebody has set gets its usual spelling.
func (l layers) shownClusterDefaults(stored map[string]string) map[string]string {
	static, set := l.static[minISRKey]
	static = cmp.Or(strings.TrimSpace(static), isr.StoredDefault)
	value, shown := stored[minISRKey], maps.Clone(stored)
	outranked := value == isr.StoredDefault && static != value
	if value == isr.StoredChoice {
		value, shown[minISRKey] = "1", "1"
		if !set {
			return shown
		}
	}
	if outranked || value == static && l.release.version != 0 &&
		kafkaversion.BrokerOf(l.release.version).Features["eligible.leader.replicas.version"].Level == 0 {
		delete(shown, minISRKey)
	}
	return shown
}

// timestampLimit returns one of a topic's two limits. As in Kafka 3.9, the config that they replace
// applies while a limit has its default.
func timestampLimit(v values, key string) int64 {
	limit := v.int64(key)
	if limit == math.MaxInt64 && v.table.byName[maxDifferenceKey] != nil {
		return v.int64(maxDifferenceKey)
	}
	return limit
}

// checkTopicName refuses a topic config that the release lacks.
func (r release) checkTopicName(key string) *Invalid {
	unknown := &Invalid{Key: key, Message: "Unknown topic config name: " + key}
	switch row := r.topic.byName[key]; {
	case row == nil:
		if why := removal(r.topic, true, key); why != "" {
			unknown.Message += " (" + why + ")"
		}
		return unknown
	// The SQS endpoint and the console serve queues in every release, and set this config on their topics.
	case row.addedIn != 0 && key != DeadLetterTopicKey:
		unknown.Message += fmt.Sprintf(" (this broker behaves as Kafka %v, and the config came in %v)", r.version, row.addedIn)
		return unknown
	}
	return nil
}

// OfOtherRelease reports whether only another release of Kafka accepts a topic config. A topic may keep
// such a config from a start with that release.
func (v Validator) OfOtherRelease(key, text string) bool {
	accepts := func(r release) bool {
		if r.checkTopicName(key) != nil {
			return false
		}
		_, why := r.topic.byName[key].parse(text)
		return why == nil
	}
	// The lenient tables accept whatever some release does.
	return !accepts(v.broker.layers.release) && accepts(newRelease(kafkaversion.LastWithZooKeeper, true))
}
