package kafkatool

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/uuid"
)

type clientMetricsTool struct {
	*invocation
	name, interval string
	generateName   bool
	match, metrics []string
}

func clientMetrics(ctx context.Context, in *invocation) error {
	t, f := &clientMetricsTool{invocation: in}, in.flags
	f.StringVar(&t.name, "name", "", "the subscription")
	f.BoolVar(&t.generateName, "generate-name", false, "name a new subscription with a UUID")
	f.StringVar(&t.interval, "interval", "", "the milliseconds between pushes; empty for the default")
	f.StringArrayVar(&t.match, "match", nil, "the clients, as client_id=REGEX,client_software_name=REGEX")
	f.StringArrayVar(&t.metrics, "metrics", nil, "name prefixes, as a,b; * stands for all")
	return in.runAction(ctx, in.connectionFlags("", ""), map[string]action{
		"alter":    {t.alter, []string{"name", "generate-name", "interval", "match", "metrics"}},
		"delete":   {t.delete, []string{"name"}},
		"describe": {t.describe, []string{"name"}},
		"list":     {t.list, nil},
	})
}

func (t *clientMetricsTool) alter(ctx context.Context, c *connect.Client) error {
	if _, err := t.oneOf("name", "generate-name"); err != nil {
		return err
	}
	if t.generateName {
		id, err := uuid.New(rand.Reader)
		if err != nil {
			return err
		}
		t.name = id.String()
	}
	set := map[string]string{}
	var remove []string
	for _, config := range []struct{ flag, key, value string }{
		{"interval", "interval.ms", t.interval}, {"match", "match", strings.Join(t.match, ",")}, {"metrics", "metrics", strings.Join(t.metrics, ",")},
	} {
		if config.value != "" {
			set[config.key] = config.value
		} else if t.flags.Changed(config.flag) {
			remove = append(remove, config.key)
		}
	}
	if err := alterConfigs(ctx, c, kmsg.ConfigResourceTypeClientMetrics, t.name, set, remove); err != nil {
		return err
	}
	t.printf("Altered client metrics config for %s.\n", t.name)
	return nil
}

func (t *clientMetricsTool) delete(ctx context.Context, c *connect.Client) error {
	if t.name == "" {
		return errors.New("--delete needs --name")
	}
	if err := alterConfigs(ctx, c, kmsg.ConfigResourceTypeClientMetrics, t.name, nil, []string{"interval.ms", "match", "metrics"}); err != nil {
		return err
	}
	t.printf("Deleted client metrics config for %s.\n", t.name)
	return nil
}

func (t *clientMetricsTool) describe(ctx context.Context, c *connect.Client) error {
	names, err := listConfigured(ctx, c, kmsg.ConfigResourceTypeClientMetrics)
	switch {
	case err != nil:
		return err
	case t.name != "" && !slices.Contains(names, t.name):
		t.printf("The client metric resource %s doesn't exist and doesn't have dynamic config.\n", t.name)
		return nil
	case t.name != "":
		names = []string{t.name}
	}
	reader := configsReader(c, kmsg.ConfigResourceTypeClientMetrics, names)
	for _, name := range names {
		configs, err := describeConfigs(ctx, reader, name)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		t.printf("Client metrics configs for %s are:\n", name)
		for _, config := range configs {
			t.printf("  %s=%s\n", config.Name, orNull(config.Value))
		}
	}
	return nil
}

func (t *clientMetricsTool) list(ctx context.Context, c *connect.Client) error {
	names, err := listConfigured(ctx, c, kmsg.ConfigResourceTypeClientMetrics)
	if err == nil {
		t.printf("%s\n", strings.Join(names, "\n"))
	}
	return err
}
