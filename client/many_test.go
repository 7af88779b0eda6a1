package client

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// echo describes each name that a request has, and counts the requests.
type echo struct {
	requests    int
	failBatches bool
}

func (e *echo) Request(_ context.Context, r kmsg.Request) (kmsg.Response, error) {
	e.requests++
	request := r.(*kmsg.DescribeConfigsRequest)
	if e.failBatches && len(request.Resources) > 1 {
		return nil, errors.New("too many")
	}
	var response kmsg.DescribeConfigsResponse
	for _, resource := range request.Resources {
		response.Resources = append(response.Resources, Configs{ResourceType: resource.ResourceType, ResourceName: resource.ResourceName})
	}
	return &response, nil
}

func TestReader(t *testing.T) {
	names := numberedNames(2*NamesPerRead + 1)
	for _, c := range []struct {
		name        string
		asked       []string
		failBatches bool
		requests    int
	}{
		{"in order", names, false, 3},
		{"a retry reaches the cluster", []string{names[0], names[0], names[1]}, false, 2},
		{"an unlisted name", []string{names[0], "other", names[1]}, false, 2},
		{"a failed batch is not repeated", names[:3], true, 4},
	} {
		cluster := &echo{failBatches: c.failBatches}
		reader := NewReader(ReadConfigs(cluster, kmsg.ConfigResourceTypeTopic, false), NamesPerRead, names)
		for _, name := range c.asked {
			configs, err := Take(t.Context(), reader, name)
			if err != nil || configs.ResourceName != name {
				t.Fatalf("%s: for %s, got %v, %v", c.name, name, configs, err)
			}
		}
		if cluster.requests != c.requests {
			t.Errorf("%s: %d requests, want %d", c.name, cluster.requests, c.requests)
		}
	}
}

func TestOrAlone(t *testing.T) {
	refused := errors.New("refused")
	batch := Results[string]{"read": {Value: "batch"}, "failed": {Value: "batch", Err: refused}}
	alone := func(context.Context, []string) Results[string] {
		return Results[string]{"read": {Value: "alone"}, "failed": {Value: "alone"}, "refused": {Err: refused}}
	}
	wanted := Results[string]{"read": {Value: "batch"}, "failed": {Value: "alone"}, "refused": {Err: refused}, "omitted": {Err: ErrOmitted}}
	for name, want := range wanted {
		if got, err := OrAlone(t.Context(), batch, name, alone); got != want.Value || !errors.Is(err, want.Err) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
