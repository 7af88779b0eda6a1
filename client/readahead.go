package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Many is the number of names from which reading them in batches pays. With fewer, a request for
	// each costs little, and no name waits for the broker of another.
	Many = 10
	// NamesPerRead keeps a response small: the configs of a topic take about 4 KiB.
	NamesPerRead = 200
)

// ReadAhead returns a Requestor for a caller that goes through names, and sends a Metadata or
// DescribeConfigs request for each. It asks for the following names in the same request. Each result
// serves one request, so a retry reaches the cluster, and so do the names of a batch that has failed.
// It is not safe for concurrent use.
func ReadAhead(to kmsg.Requestor, names []string) kmsg.Requestor {
	if len(names) < Many {
		return to
	}
	r := &readAhead{to: to, names: names, index: map[string]int{}, configs: map[kmsg.ConfigResourceType]*window[configsResult]{}}
	for i, name := range names {
		r.index[name] = i
	}
	return r
}

type configsResult = kmsg.DescribeConfigsResponseResource

type readAhead struct {
	to      kmsg.Requestor
	names   []string
	index   map[string]int // of names
	topics  window[kmsg.MetadataResponseTopic]
	configs map[kmsg.ConfigResourceType]*window[configsResult]
}

// A window has the results of the last batch.
type window[T any] struct {
	end     int          // the index of the first name after the batch
	results map[string]T // take removes each
}

func (w *window[T]) take(ctx context.Context, r *readAhead, name string, read func(context.Context, []string) map[string]T) (T, bool) {
	if i, listed := r.index[name]; listed && i >= w.end {
		ctx, cancel := WithHalfTheTime(ctx) // the other half is for the request for the name alone
		defer cancel()
		w.end = min(i+NamesPerRead, len(r.names))
		w.results = read(ctx, r.names[i:w.end])
	}
	result, found := w.results[name]
	delete(w.results, name)
	return result, found
}

// Request implements kmsg.Requestor. The requests of one kind must differ only in their name.
func (r *readAhead) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	switch one := request.(type) {
	case *kmsg.MetadataRequest:
		if len(one.Topics) != 1 {
			break
		}
		if t, found := r.topics.take(ctx, r, Text(one.Topics[0].Topic), r.readTopics); found {
			return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{t}}, nil
		}
	case *kmsg.DescribeConfigsRequest:
		if len(one.Resources) != 1 {
			break
		}
		kind := one.Resources[0].ResourceType
		if r.configs[kind] == nil {
			r.configs[kind] = new(window[configsResult])
		}
		read := func(ctx context.Context, names []string) map[string]configsResult {
			return r.readConfigs(ctx, *one, names)
		}
		if configs, found := r.configs[kind].take(ctx, r, one.Resources[0].ResourceName, read); found {
			return &kmsg.DescribeConfigsResponse{Resources: []configsResult{configs}}, nil
		}
	}
	return r.to.Request(ctx, request)
}

func (r *readAhead) readTopics(ctx context.Context, names []string) map[string]kmsg.MetadataResponseTopic {
	topics, _ := DescribeTopics(ctx, r.to, names...) // the request for each name reports a failure
	results := map[string]kmsg.MetadataResponseTopic{}
	for _, t := range topics {
		results[Text(t.Topic)] = t
	}
	return results
}

func (r *readAhead) readConfigs(ctx context.Context, request kmsg.DescribeConfigsRequest, names []string) map[string]configsResult {
	resource := request.Resources[0]
	request.Resources = nil
	for _, name := range names {
		resource.ResourceName = name
		request.Resources = append(request.Resources, resource)
	}
	response, err := request.RequestWith(ctx, r.to)
	if err != nil {
		return nil
	}
	results := map[string]configsResult{}
	for _, configs := range response.Resources {
		results[configs.ResourceName] = configs
	}
	return results
}
