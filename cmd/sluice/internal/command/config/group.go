package config

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
)

// kadm has no calls for group configs, and cannot ask for configs by name.

// describeResourceConfigs returns the named configs, or all listed ones if there are no keys.
func describeResourceConfigs(ctx context.Context, c *connect.Client, kind kmsg.ConfigResourceType, name string, keys []string) (kadm.ResourceConfigs, error) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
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
		d.ErrMessage = client.Text(r.ErrorMessage)
		for _, config := range r.Configs {
			d.Configs = append(d.Configs, kadm.Config{Key: config.Name, Value: config.Value, Sensitive: config.IsSensitive, Source: config.Source})
		}
	}
	return described, nil
}
