// Package kafkaversion is the table of what changed in each release of Apache Kafka since 2.8: APIs,
// features and configs. `sluice serve --kafka-version`, the lenient configs of a container with ZooKeeper
// settings, and the advice for removed configs all derive from it.
//
// The table describes what clients see. No stored format depends on it. The package has no state.
package kafkaversion

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Version is a minor release of Kafka, as 100 × major + minor. The zero value is none: Sluice's own
// behaviour, which is that of the latest release with the request versions that Kafka 4.0 removed.
type Version int

// LastWithZooKeeper is the release whose lenient values a container with ZooKeeper settings gets.
const LastWithZooKeeper Version = 309

func (v Version) String() string { return fmt.Sprintf("%d.%d", v/100, v%100) }

// Parse reads a release of the table, such as 3.9. It ignores a patch number, as in 3.9.1.
func Parse(text string) (Version, error) {
	all := Releases()
	for _, r := range all {
		rest, found := strings.CutPrefix(text, r.Version.String())
		patch, dotted := strings.CutPrefix(rest, ".")
		_, notNumber := strconv.ParseUint(patch, 10, 8)
		if found && (rest == "" || dotted && notNumber == nil) {
			return r.Version, nil
		}
	}
	return 0, fmt.Errorf("want a release of Apache Kafka from %v to %v, such as %v", all[0].Version, all[len(all)-1].Version, LastWithZooKeeper)
}

// Release is what changed in one release. Its lists of configs leave out those of groups, and the
// broker configs that Kafka has never listed.
type Release struct {
	Version  Version
	Protocol string // the default of inter.broker.protocol.version, while that config existed
	// MinProduce, unless it is 0, is from now on the first version of Produce that is served. Kafka goes
	// on advertising the earlier ones for the sake of librdkafka.
	MinProduce int16
	APIs       []API     // those that are new or have another range
	Features   []Feature // likewise

	Added, AddedTopic   []string // broker and topic configs that were unknown before
	Listed, ListedTopic []string // those that DescribeConfigs omitted before, unless they were set
	Removed             []Removed
	Changed             []Before
	RemovedAuthorizer   string // a predecessor of StandardAuthorizer, which takes the same configs
}

// API is the inclusive range of versions that a broker advertises to clients.
type API struct {
	Key      kmsg.Key
	Min, Max int16
}

// Feature is the inclusive range of a feature's levels, and the highest level of a new cluster.
type Feature struct {
	Name            string
	Min, Max, Level int16
}

// Removed is a config as it was before its removal.
type Removed struct {
	Topic   bool // a topic config, whose broker default is "log." + Name; otherwise a broker config
	Name    string
	Type    string  // as Kafka's manual names it
	Default *string // nil if there is none
	Advice  string  // what replaces it
	// Effective means that Sluice implements it for the releases that have it. The others are only
	// accepted and described.
	Effective bool
	Unlisted  bool // DescribeConfigs omitted it unless it was set
}

// Before is the default or the limit that a config had until a release changed it.
type Before struct {
	Topic   bool
	Name    string
	Default *string // nil if it did not change
	Min     int64   // the lowest valid value; 0 if it did not change
	// Lenient means that the earlier value accepts what the later one refuses, and disables nothing.
	Lenient bool
}

// Since returns the releases after v, the newest first. Undoing their changes to the configs of the
// latest release gives those of v.
func Since(v Version) []Release {
	later := slices.DeleteFunc(Releases(), func(r Release) bool { return r.Version <= v })
	slices.Reverse(later)
	return later
}

// Removal finds the release that removed a config.
func Removal(topic bool, name string) (Removed, Version, bool) {
	for _, r := range Releases() {
		if i := slices.IndexFunc(r.Removed, func(c Removed) bool { return c.Topic == topic && c.Name == name }); i >= 0 {
			return r.Removed[i], r.Version, true
		}
	}
	return Removed{}, 0, false
}

// IsRemovedAuthorizer reports whether a class is one of the authorizers that kept their ACLs in ZooKeeper.
func IsRemovedAuthorizer(class string) bool {
	return class != "" && slices.ContainsFunc(Releases(), func(r Release) bool { return r.RemovedAuthorizer == class })
}

// Broker is what a broker of one release offers its clients.
type Broker struct {
	Version    Version
	Protocol   string
	MinProduce int16
	APIs       map[kmsg.Key]API
	Features   map[string]Feature
}

// BrokerOf sums up the table as far as v. It returns nil for the zero Version.
func BrokerOf(v Version) *Broker {
	if v == 0 {
		return nil
	}
	b := &Broker{Version: v, APIs: map[kmsg.Key]API{}, Features: map[string]Feature{}}
	for _, r := range Releases() {
		if r.Version > v {
			break
		}
		b.Protocol = r.Protocol
		b.MinProduce = max(b.MinProduce, r.MinProduce)
		for _, api := range r.APIs {
			b.APIs[api.Key] = api
		}
		for _, f := range r.Features {
			b.Features[f.Name] = f
		}
	}
	return b
}

// Serves reports whether the broker serves a version of an API.
func (b *Broker) Serves(key kmsg.Key, version int16) bool {
	api, known := b.APIs[key]
	if key == kmsg.Produce {
		api.Min = b.MinProduce
	}
	return known && api.Min <= version && version <= api.Max
}
