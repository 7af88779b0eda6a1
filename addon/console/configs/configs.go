package configs

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/records/topicschema"
	kafkaclient "sluice/client"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/internal/units"
)

// configKinds maps a kind of resource to its type, and to the source of values set on the resource.
var configKinds = map[string]struct {
	resource kmsg.ConfigResourceType
	source   kmsg.ConfigSource
}{
	"topic":  {kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig},
	"broker": {kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig},
	"group":  {kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigSourceGroupConfig},
}

var errConfigKind = call.BadRequest("kind must be topic, broker or group")

type ConfigResource struct {
	Kind string `query:"kind" json:"-" doc:"topic, broker or group."`
	Name string `query:"name" json:"-"`
	call.Shown
}

// ShownTopic makes the routes check the ID of a topic.
func (r ConfigResource) ShownTopic() (name, id string) { return r.Name, r.TopicID }

type config struct {
	Key        string  `json:"key"`
	Value      *string `json:"value"`
	Default    bool    `json:"default"`
	Overridden bool    `json:"overridden" doc:"Set on this resource."`
	ReadOnly   bool    `json:"read_only"`
	Sensitive  bool    `json:"sensitive"`
	Doc        string  `json:"doc"`
}

// checkBroker fails if the resource is a broker that no request can reach.
func checkBroker(c *call.Call, r ConfigResource) error {
	if r.Kind != "broker" || r.Name == "" { // "" is the cluster's default
		return nil
	}
	_, err := c.RunningBroker(r.Name)
	return err
}

func DescribeConfigs(c *call.Call, q ConfigResource) (configs []config, err error) {
	kind, known := configKinds[q.Kind]
	if !known {
		return nil, errConfigKind
	}
	if err := checkBroker(c, q); err != nil {
		return nil, err
	}
	request := kmsg.DescribeConfigsRequest{
		Resources:            []kmsg.DescribeConfigsRequestResource{{ResourceType: kind.resource, ResourceName: q.Name}},
		IncludeDocumentation: true,
	}
	response, err := request.RequestWith(c, c.Client)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, call.ErrorOf(r.ErrorCode, r.ErrorMessage))
		for _, e := range r.Configs {
			configs = append(configs, config{
				Key: e.Name, Value: e.Value, ReadOnly: e.ReadOnly, Sensitive: e.IsSensitive, Doc: call.TextOf(e.Documentation),
				Default: e.Source == kmsg.ConfigSourceDefaultConfig, Overridden: e.Source == kind.source,
			})
		}
	}
	return configs, err
}

// Values returns the configs that apply to a resource, by key.
func Values(c *call.Call, q ConfigResource) (map[string]string, error) {
	all, err := DescribeConfigs(c, q)
	values := map[string]string{}
	for _, config := range all {
		values[config.Key] = call.TextOf(config.Value)
	}
	return values, err
}

type configChange struct {
	ConfigResource
	Key        string  `json:"key"`
	Value      *string `json:"value" doc:"Null removes the override, or gives a queue the value of a new one."`
	AcceptLoss bool    `json:"accept_loss,omitempty" doc:"Has no effect."`
}

func (q configChange) parse(c *call.Call) (kafkaclient.ConfigChange, error) {
	change := kafkaclient.ConfigChange{Name: q.Key, Op: kmsg.IncrementalAlterConfigOpDelete}
	if _, known := configKinds[q.Kind]; !known {
		return change, errConfigKind
	}
	// Kafka's default would, for one, run the jobs of aborted transactions.
	if ofQueues := queue.DefaultConfig(q.Name, q.Key); q.Value == nil && q.Kind == "group" && ofQueues != "" && c.IsQueue(q.Name) {
		q.Value = &ofQueues
	}
	if q.Value == nil {
		return change, nil
	}
	value, err := ConfigValue(q.Key, *q.Value)
	return kafkaclient.ConfigChange{Name: q.Key, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}, err
}

func forecast(c *call.Call, r ConfigResource, change kafkaclient.ConfigChange) retention.Forecast {
	source := configKinds[r.Kind].source
	if r.Kind == "broker" && r.Name == "" {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	edit := kadm.AlterConfig{Name: change.Name, Op: kadm.IncrementalOp(change.Op), Value: change.Value}
	edits := retention.Change{Source: source, Configs: []kadm.AlterConfig{edit}}
	switch r.Kind {
	case "topic":
		edits.Topic = r.Name
	case "group":
		edits.Group = r.Name
	}
	return retention.Check(c, c.Client, edits)
}

func configLosses(c *call.Call, q configChange) ([]string, error) {
	change, err := q.parse(c)
	if err != nil {
		return nil, err
	}
	warnings := forecast(c, q.ConfigResource, change).Warnings()
	if q.Kind == "group" {
		warnings = append(warnings, c.Queues().Forecast(c, q.Name, map[string]string{change.Name: call.TextOf(change.Value)})...)
	}
	return warnings, nil
}

func alterConfig(c *call.Call, q configChange) (call.Empty, error) {
	change, err := q.parse(c)
	if err != nil {
		return call.Empty{}, err
	}
	if err := checkBroker(c, q.ConfigResource); err != nil {
		return call.Empty{}, err
	}
	return call.Empty{}, call.Refusal(topicschema.AlterConfigs(c, c.Client, configKinds[q.Kind].resource, q.Name, change))
}

// ConfigValue converts the units in a value that a user typed.
func ConfigValue(key, text string) (string, error) {
	value, err := units.Config(key, text)
	if err != nil {
		return "", call.BadRequest("%s: %v", key, err)
	}
	return value, nil
}
