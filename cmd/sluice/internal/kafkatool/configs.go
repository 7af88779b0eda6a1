package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/cli/connect"
)

// entityType is a kind of resource with dynamic configs.
type entityType struct {
	noun     string
	resource kmsg.ConfigResourceType
	source   kmsg.ConfigSource // of the resource's own values
}

var entityTypes = map[string]entityType{
	"topics":  {"topic", kmsg.ConfigResourceTypeTopic, kmsg.ConfigSourceDynamicTopicConfig},
	"brokers": {"broker", kmsg.ConfigResourceTypeBroker, kmsg.ConfigSourceDynamicBrokerConfig},
}

type configsTool struct {
	*invocation
	typeName, name, add string
	remove              []string
	isDefault, all      bool
}

func configs(ctx context.Context, in *invocation) error {
	t, f := &configsTool{invocation: in}, in.flags
	f.StringVar(&t.typeName, "entity-type", "", "topics or brokers")
	f.StringVar(&t.name, "entity-name", "", "a topic's name or a broker's id")
	f.BoolVar(&t.isDefault, "entity-default", false, "the defaults of all brokers")
	f.StringVar(&t.name, "topic", "", "a topic's name")
	f.StringVar(&t.name, "broker", "", "a broker's id")
	f.BoolVar(&t.isDefault, "broker-defaults", false, "the defaults of all brokers")
	f.StringVar(&t.add, "add-config", "", "configs to set, as a=1,b=[x,y]")
	f.StringSliceVar(&t.remove, "delete-config", nil, "configs to remove, as a,b")
	f.BoolVar(&t.all, "all", false, "include static and default values")
	return in.runAction(ctx, map[string]action{
		"describe": {t.describe, []string{"all"}},
		"alter":    {t.alter, []string{"add-config", "delete-config"}},
	})
}

func (t *configsTool) entityType() (entityType, error) {
	flag, err := t.oneOf("entity-type", "topic", "broker", "broker-defaults")
	kind, ok := entityTypes[cmp.Or(t.typeName, strings.TrimSuffix(flag, "-defaults")+"s")]
	switch {
	case err != nil:
	case !ok:
		err = fmt.Errorf("--entity-type %s is not supported: want topics or brokers", t.typeName)
	case t.isDefault && (t.name != "" || kind.resource != kmsg.ConfigResourceTypeBroker):
		err = errors.New("--entity-default applies to brokers, and excludes a name")
	}
	return kind, err
}

func (t *configsTool) describe(ctx context.Context, c *connect.Client) error {
	kind, err := t.entityType()
	if err != nil {
		return err
	}
	names := []string{t.name}
	if t.name == "" && !t.isDefault {
		metadata, err := c.Admin.Metadata(ctx)
		if err != nil {
			return err
		}
		if names = metadata.Topics.Names(); kind.resource == kmsg.ConfigResourceTypeBroker {
			names = append(strings.Split(joinIDs(metadata.Brokers.NodeIDs()), ","), "")
		}
	}
	for _, name := range names {
		switch configs, err := describeConfigs(ctx, c, kind.resource, name); {
		case errors.Is(err, kerr.UnknownTopicOrPartition) && !t.all:
			t.printf("The topic '%s' doesn't exist and doesn't have dynamic config.\n", name)
		case err != nil:
			return err
		default:
			t.print(kind, name, configs)
		}
	}
	return nil
}

func (t *configsTool) print(kind entityType, name string, configs []configEntry) {
	switch {
	case name == "":
		t.printf("Default configs for brokers in the cluster are:\n")
		kind.source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
	case t.all:
		t.printf("All configs for %s %s are:\n", kind.noun, name)
	default:
		t.printf("Dynamic configs for %s %s are:\n", kind.noun, name)
	}
	for _, config := range configs {
		if !t.all && config.Source != kind.source {
			continue
		}
		var synonyms []string
		for _, s := range config.ConfigSynonyms {
			synonyms = append(synonyms, fmt.Sprintf("%s:%s=%s", s.Source, s.Name, orNull(s.Value)))
		}
		t.printf("  %s=%s sensitive=%t synonyms={%s}\n", config.Name, orNull(config.Value), config.IsSensitive, strings.Join(synonyms, ", "))
	}
}

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

// describeConfigs returns a resource's configs, sorted by name.
func describeConfigs(ctx context.Context, c *connect.Client, kind kmsg.ConfigResourceType, name string) ([]configEntry, error) {
	request := kmsg.DescribeConfigsRequest{IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	var configs []configEntry
	for _, resource := range response.Resources {
		configs, err = resource.Configs, kerr.ErrorForCode(resource.ErrorCode)
	}
	slices.SortFunc(configs, func(a, b configEntry) int { return cmp.Compare(a.Name, b.Name) })
	return configs, err
}

// addedConfig matches one item of --add-config: text up to a comma outside square brackets.
var addedConfig = regexp.MustCompile(`(?:\[[^\]]*\]|[^,])+`)

func (t *configsTool) alter(ctx context.Context, c *connect.Client) error {
	kind, typeErr := t.entityType()
	added, addErr := parsePairs(addedConfig.FindAllString(t.add, -1))
	if err := cmp.Or(typeErr, addErr); err != nil {
		return err
	}
	if t.name == "" && !t.isDefault || len(added)+len(t.remove) == 0 {
		return errors.New("--alter needs --entity-name or --entity-default, and --add-config or --delete-config")
	}
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind.resource, ResourceName: t.name}
	for name, value := range added {
		resource.Configs = append(resource.Configs, change{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(strings.Trim(value, "[] "))})
	}
	for _, name := range t.remove {
		resource.Configs = append(resource.Configs, change{Name: strings.TrimSpace(name), Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	response, err := request.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	for _, result := range response.Resources {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return withMessage(err, *cmp.Or(result.ErrorMessage, new("")))
		}
	}
	if t.isDefault {
		t.printf("Completed updating default config for brokers in the cluster.\n")
	} else {
		t.printf("Completed updating config for %s %s.\n", kind.noun, t.name)
	}
	return nil
}
