package config

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
)

// kadm has no calls for group configs, and cannot ask for configs by name. These two return the
// same types as its calls.

// describeResourceConfigs returns the named configs, or all listed ones if there are no keys.
func describeResourceConfigs(ctx context.Context, c *connect.Client, kind kmsg.ConfigResourceType, name string, keys []string) (kadm.ResourceConfigs, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	if len(keys) > 0 { // an empty list is not null
		req.Resources[0].ConfigNames = keys
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	described := make(kadm.ResourceConfigs, len(resp.Resources))
	for i, r := range resp.Resources {
		d := &described[i]
		d.Name = r.ResourceName
		d.Err = kerr.ErrorForCode(r.ErrorCode)
		if r.ErrorMessage != nil {
			d.ErrMessage = *r.ErrorMessage
		}
		for _, config := range r.Configs {
			d.Configs = append(d.Configs, kadm.Config{Key: config.Name, Value: config.Value, Sensitive: config.IsSensitive, Source: config.Source})
		}
	}
	return described, nil
}

// alterGroupConfigs sets or deletes configs.
func alterGroupConfigs(ctx context.Context, c *connect.Client, group string, changes []kadm.AlterConfig) (kadm.AlterConfigsResponses, error) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for _, change := range changes {
		op := kmsg.IncrementalAlterConfigOpSet
		if change.Op == kadm.DeleteConfig {
			op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: change.Name, Op: op, Value: change.Value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	altered := make(kadm.AlterConfigsResponses, len(resp.Resources))
	for i, r := range resp.Resources {
		altered[i].Name = r.ResourceName
		altered[i].Err = kerr.ErrorForCode(r.ErrorCode)
		if r.ErrorMessage != nil {
			altered[i].ErrMessage = *r.ErrorMessage
		}
	}
	return altered, nil
}
