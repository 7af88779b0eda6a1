package telemetry

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"

	"sluice/broker/config"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// allMetrics is the prefix that stands for every metric.
const allMetrics = "*"

// Client is the sender of a request.
type Client struct {
	Instance                      uuid.UUID
	ID, Principal                 string
	SoftwareName, SoftwareVersion string
	Host                          string
	Port                          int
}

// selectors returns the values that a subscription's patterns see, under the names of KIP-714.
func (c Client) selectors() map[string]string {
	return map[string]string{
		"client_instance_id": c.Instance.String(), "client_id": c.ID,
		"client_software_name": c.SoftwareName, "client_software_version": c.SoftwareVersion,
		"client_source_address": c.Host, "client_source_port": strconv.Itoa(c.Port),
	}
}

// subscriptions are those of one metadata image. They are immutable.
type subscriptions struct {
	configs []map[string]string // from which parsed follows, ordered by name
	parsed  []config.ClientMetrics
}

// subscriptionsOf returns previous if the image has the same ones, so that a pointer identifies them.
func subscriptionsOf(image *metadata.Image, previous *subscriptions) *subscriptions {
	current := slices.Collect(image.ConfigsOfType(metadata.ClientMetricsResource))
	if previous != nil && slices.EqualFunc(previous.configs, current, maps.Equal) {
		return previous
	}
	next := &subscriptions{configs: current}
	for _, configs := range next.configs {
		// Kafka's controller accepts patterns that Go's syntax lacks. Such a subscription matches no client.
		if parsed, err := config.ParseClientMetrics(configs); err == nil {
			next.parsed = append(next.parsed, parsed)
		}
	}
	return next
}

// An offer is the sum of the subscriptions that match one client.
type offer struct {
	// id changes with the other fields. Every broker computes the same one, so a client may switch.
	id         int32
	metrics    []string // sorted name prefixes
	intervalMs int32
}

func (s *subscriptions) offerTo(c Client) offer {
	o := offer{metrics: []string{}, intervalMs: config.DefaultClientMetricsIntervalMs}
	selectors := c.selectors()
	for _, subscription := range s.parsed {
		if subscription.Matches(selectors) {
			o.metrics = append(o.metrics, subscription.Metrics...)
			o.intervalMs = min(o.intervalMs, subscription.IntervalMs)
		}
	}
	slices.Sort(o.metrics)
	o.metrics = slices.Compact(o.metrics)
	if slices.Contains(o.metrics, allMetrics) {
		o.metrics = []string{allMetrics}
	}
	sum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %d", o.metrics, o.intervalMs))
	o.id = int32(sum ^ binary.BigEndian.Uint32(c.Instance[:]))
	return o
}
