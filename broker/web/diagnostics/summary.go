package diagnostics

import (
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/replication/metadata"
)

const hidden = "[hidden]"

// configSummary holds the effective configs by where their values come from.
type configSummary struct {
	Topic          map[string]string `json:"topic,omitempty"`
	DynamicBroker  map[string]string `json:"dynamicBroker,omitempty"`
	DynamicCluster map[string]string `json:"dynamicCluster,omitempty"`
	Static         map[string]string `json:"static,omitempty"`
}

// summarizeConfigs leaves out defaults. It hides what DescribeConfigs hides, which is passwords and
// unknown keys, and also the parts of a URL that can carry credentials.
func summarizeConfigs(entries []config.Entry) configSummary {
	bySource := map[int8]map[string]string{}
	for _, e := range entries {
		if bySource[e.Source] == nil {
			bySource[e.Source] = map[string]string{}
		}
		if e.Sensitive {
			bySource[e.Source][e.Name] = hidden
		} else if e.Value != nil {
			bySource[e.Source][e.Name] = hideInURL(*e.Value)
		}
	}
	return configSummary{
		Topic: bySource[config.SourceTopic], DynamicBroker: bySource[config.SourceDynamicBroker],
		DynamicCluster: bySource[config.SourceDynamicDefault], Static: bySource[config.SourceStatic],
	}
}

// hideInURL hides the user information and the query. It does not parse the URL, because a password
// with unescaped characters would defeat that.
func hideInURL(value string) string {
	scheme, rest, isURL := strings.Cut(value, "://")
	if !isURL {
		return value
	}
	at, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at { // either could be part of the other
		return scheme + "://" + hidden
	}
	if query >= 0 {
		rest = rest[:query+1] + hidden
	}
	if at >= 0 {
		rest = hidden + rest[at:]
	}
	return scheme + "://" + rest
}

// metadataSummary is a node's view of the cluster.
type metadataSummary struct {
	ClusterID        string                 `json:"clusterId"`
	Offset           int64                  `json:"offset"`
	ActiveController metadata.BrokerID      `json:"activeController"`
	Features         map[string]int16       `json:"features"`
	Brokers          []*metadata.Broker     `json:"brokers"`
	Controllers      []*metadata.Controller `json:"controllers"`
	Topics           []topicSummary         `json:"topics"`
}

type topicSummary struct {
	Name       string               `json:"name"`
	ID         string               `json:"id"`
	Configs    map[string]string    `json:"configs,omitempty"`
	Partitions []metadata.Partition `json:"partitions"`
}

func summarizeMetadata(image *metadata.Image, settings *config.Broker) metadataSummary {
	s := metadataSummary{
		ClusterID: image.ClusterID(), Offset: image.Offset(), ActiveController: image.ControllerID(),
		Brokers: slices.Collect(image.Brokers()), Controllers: slices.Collect(image.Controllers()),
	}
	s.Features, _ = image.FinalizedFeatures()
	for t := range image.Topics() {
		overrides := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		configs := summarizeConfigs(settings.ShowTopicDefaults(settings.DescribeTopic(overrides, nil), image.DefaultMinimum(t))).Topic
		s.Topics = append(s.Topics, topicSummary{Name: t.Name, ID: t.ID.String(), Configs: configs, Partitions: t.Partitions})
	}
	return s
}
