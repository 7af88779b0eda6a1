package console

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	kafkaclient "sluice/client"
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

var errConfigKind = badRequest("kind must be topic, broker or group")

type configResource struct {
	Kind string `query:"kind" json:"-" doc:"topic, broker or group."`
	Name string `query:"name" json:"-"`
}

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
func (c *call) checkBroker(r configResource) error {
	if r.Kind != "broker" || r.Name == "" { // "" is the cluster's default
		return nil
	}
	_, err := c.runningBroker(r.Name)
	return err
}

func (c *call) describeConfigs(q configResource) (configs []config, err error) {
	kind, known := configKinds[q.Kind]
	if !known {
		return nil, errConfigKind
	}
	if err := c.checkBroker(q); err != nil {
		return nil, err
	}
	request := kmsg.DescribeConfigsRequest{
		Resources:            []kmsg.DescribeConfigsRequestResource{{ResourceType: kind.resource, ResourceName: q.Name}},
		IncludeDocumentation: true,
	}
	response, err := request.RequestWith(c, c.client)
	if err != nil {
		return nil, err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, errorOf(r.ErrorCode, r.ErrorMessage))
		for _, e := range r.Configs {
			configs = append(configs, config{
				Key: e.Name, Value: e.Value, ReadOnly: e.ReadOnly, Sensitive: e.IsSensitive, Doc: textOf(e.Documentation),
				Default: e.Source == kmsg.ConfigSourceDefaultConfig, Overridden: e.Source == kind.source,
			})
		}
	}
	return configs, err
}

type configChange struct {
	configResource
	Key        string  `json:"key"`
	Value      *string `json:"value" doc:"Null removes the override."`
	AcceptLoss bool    `json:"accept_loss,omitempty" doc:"Has no effect."`
}

func (q configChange) parse() (kafkaclient.ConfigChange, error) {
	change := kafkaclient.ConfigChange{Name: q.Key, Op: kmsg.IncrementalAlterConfigOpDelete}
	if _, known := configKinds[q.Kind]; !known {
		return change, errConfigKind
	}
	if q.Value == nil {
		return change, nil
	}
	value, err := configValue(q.Key, *q.Value)
	return kafkaclient.ConfigChange{Name: q.Key, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value}, err
}

func (c *call) forecast(r configResource, change kafkaclient.ConfigChange) retention.Forecast {
	source := configKinds[r.Kind].source
	if r.Kind == "broker" && r.Name == "" {
		source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	edit := kadm.AlterConfig{Name: change.Name, Op: kadm.IncrementalOp(change.Op), Value: change.Value}
	return retention.Check(c, c.client, retention.Change{Source: source, Topic: r.Name, Configs: []kadm.AlterConfig{edit}})
}

func (c *call) configLosses(q configChange) ([]string, error) {
	change, err := q.parse()
	if err != nil {
		return nil, err
	}
	if q.Kind == "group" {
		return c.queues().Forecast(c, q.Name, map[string]string{change.Name: textOf(change.Value)}), nil
	}
	return c.forecast(q.configResource, change).Warnings(), nil
}

func (c *call) alterConfig(q configChange) (empty, error) {
	change, err := q.parse()
	if err != nil {
		return empty{}, err
	}
	if err := c.checkBroker(q.configResource); err != nil {
		return empty{}, err
	}
	return empty{}, refusal(kafkaclient.AlterConfigs(c, c.client, configKinds[q.Kind].resource, q.Name, change))
}

// configValue converts the units in a value that a user typed.
func configValue(key, text string) (string, error) {
	value, err := units.Config(key, text)
	if err != nil {
		return "", badRequest("%s: %v", key, err)
	}
	return value, nil
}
