package metadata

// ResourceType is Kafka's id for a kind of config resource.
type ResourceType int8

// The kinds of resources that the metadata log keeps configs for.
const (
	TopicResource         ResourceType = 2
	BrokerResource        ResourceType = 4
	BrokerLoggerResource  ResourceType = 8 // never stored: log levels live in the node
	ClientMetricsResource ResourceType = 16
	GroupResource         ResourceType = 32
)

// A ConfigResource identifies the owner of a set of configs. A BrokerResource with an empty name is
// the cluster-wide default.
type ConfigResource struct {
	Type ResourceType
	Name string
}

// A ConfigValidator validates configs. Each map holds all of a resource's overrides after the
// change. The client receives the error's text, with INVALID_CONFIG unless the error is an *Error.
type ConfigValidator interface {
	// ValidateTopicConfigs checks the overrides of one topic.
	ValidateTopicConfigs(configs map[string]string) error
	// ValidateTopicChange checks the step from a topic's present overrides to valid new ones.
	ValidateTopicChange(before, after map[string]string) error
	// OfOtherRelease reports whether only another release of Kafka accepts a topic config.
	OfOtherRelease(name, value string) bool
	// ValidateMirrors checks the mirrors in the cluster's configs.
	ValidateMirrors(configs map[string]string) error
	// ValidateGroupConfigs checks the configs of one group.
	ValidateGroupConfigs(configs map[string]string) error
	// ValidateClientMetricsConfigs checks one client metrics subscription.
	ValidateClientMetricsConfigs(name string, configs map[string]string) error
	// ListConfig reports whether a config is a list, and returns its default or "".
	ListConfig(t ResourceType, name string) (isList bool, defaultValue string)
	// EffectiveTopicConfigs returns every config of a topic for the CreateTopics response, sorted
	// by name, given the overrides of the topic, of the node and of the cluster.
	EffectiveTopicConfigs(topic, broker, cluster map[string]string) []TopicConfig
}

// A TopicConfig is the effective value of a topic config.
type TopicConfig struct {
	Name      string
	Value     *string
	Source    int8 // as in DescribeConfigs: 1 topic, 2 broker, 3 cluster default, 4 static, 5 default
	ReadOnly  bool
	Sensitive bool
}

// configKey orders resources by type, then name.
type configKey string

func (r ConfigResource) key() configKey { return configKey([]byte{byte(r.Type)}) + configKey(r.Name) }

func (k configKey) resource() ConfigResource {
	return ConfigResource{Type: ResourceType(k[0]), Name: string(k[1:])}
}
