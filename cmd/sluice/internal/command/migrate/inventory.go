package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/ext/mirror"
	"sluice/replication/metadata"
)

// topicsPerRequest keeps a DescribeConfigs response to a few megabytes.
const topicsPerRequest = 500

// inventory is everything that the checks read.
type inventory struct {
	features map[string]int16 // finalized levels
	voters   []int32
	lagging  quorum.Lagging
	nodes    []node
	topics   []topic
	withheld []string // what the cluster has refused to describe

	tooOldToMirror bool
}

// mirrorFetchVersion is that of Kafka 2.1, the first in which a Fetch request can read every batch.
const mirrorFetchVersion = 10

// tolerate returns an error, unless it is a refusal. The report then still says whether a mirror fits.
func (inv *inventory) tolerate(what string, err error) error {
	for _, refusal := range []error{kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.UnsupportedVersion, kerr.InvalidRequest} {
		if errors.Is(err, refusal) {
			inv.withheld = append(inv.withheld, what)
			return nil
		}
	}
	return err
}

// node holds the explicitly set configs of a broker or of a properties file.
type node struct {
	id, name string
	configs  map[string]string
	hidden   []string // keys whose values Kafka withholds: secrets and keys that it does not know
	dynamic  []string // keys that are stored in the cluster's metadata
}

type topic struct {
	kadm.TopicDetail
	overrides map[string]string
	minISR    int
}

func (inv *inventory) readFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	configs, err := config.ParseProperties(file)
	if err != nil {
		return err
	}
	inv.nodes = append(inv.nodes, node{id: configs["node.id"], name: path, configs: configs})
	return nil
}

func (inv *inventory) readCluster(ctx context.Context, c *connect.Client) error {
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	cluster, err := c.Admin.Metadata(bounded)
	if err != nil {
		return c.Refused("read the cluster's metadata", err, "")
	}
	if err := inv.readFeatures(bounded, c); err != nil {
		return c.Refused("read the feature levels", err, "")
	}
	if inv.features[metadata.FeatureMetadataVersion] > 0 {
		if err := inv.tolerate("quorum", inv.readVoters(ctx, c)); err != nil {
			return err
		}
	}
	for _, id := range cluster.Brokers.NodeIDs() {
		if err := inv.tolerate("broker configs", inv.readBroker(ctx, c, id)); err != nil {
			return c.Refused(fmt.Sprintf("read the configs of broker %d", id), err, "")
		}
	}
	for names := range slices.Chunk(cluster.Topics.Names(), topicsPerRequest) {
		if err := inv.tolerate("topic configs", inv.readTopics(ctx, c, cluster.Topics, names)); err != nil {
			return c.Refused("read the topic configs", err, "")
		}
	}
	return nil
}

func (inv *inventory) readFeatures(ctx context.Context, c *connect.Client) error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "sluice"
	req.ClientSoftwareVersion = "1"
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	inv.features = map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		inv.features[f.Name] = f.MaxVersionLevel
	}
	inv.tooOldToMirror = !slices.ContainsFunc(resp.ApiKeys, func(api kmsg.ApiVersionsResponseApiKey) bool {
		return api.ApiKey == kmsg.Fetch.Int16() && api.MaxVersion >= mirrorFetchVersion
	})
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (inv *inventory) readVoters(ctx context.Context, c *connect.Client) error {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	q, lagging, err := connect.VotersThrough(c).Watch(ctx, quorum.None)
	for _, voter := range q.CurrentVoters {
		inv.voters = append(inv.voters, voter.ReplicaID)
	}
	inv.lagging = lagging
	return err
}

func (inv *inventory) readBroker(ctx context.Context, c *connect.Client, id int32) error {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	resources, err := c.Admin.DescribeBrokerConfigs(ctx, id)
	if err != nil {
		return err
	}
	for _, r := range resources {
		if r.Err != nil {
			return r.Err
		}
		n := node{id: r.Name, name: "broker " + r.Name, configs: map[string]string{}}
		for _, entry := range r.Configs {
			switch {
			case entry.Source == kmsg.ConfigSourceDefaultConfig, mirror.IsKey(entry.Key):
				continue
			case entry.Sensitive:
				n.hidden = append(n.hidden, entry.Key)
			case entry.Value != nil:
				n.configs[entry.Key] = *entry.Value
			}
			if entry.Source != kmsg.ConfigSourceStaticBrokerConfig {
				n.dynamic = append(n.dynamic, entry.Key)
			}
		}
		inv.nodes = append(inv.nodes, n)
	}
	return nil
}

func (inv *inventory) readTopics(ctx context.Context, c *connect.Client, details kadm.TopicDetails, names []string) error {
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	resources, err := c.Admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return err
	}
	for _, r := range resources {
		if r.Err != nil {
			return r.Err
		}
		t := topic{TopicDetail: details[r.Name], overrides: map[string]string{}}
		for _, entry := range r.Configs {
			if entry.Source == kmsg.ConfigSourceDynamicTopicConfig {
				t.overrides[entry.Key] = entry.MaybeValue()
			}
			if entry.Key == "min.insync.replicas" {
				t.minISR, _ = strconv.Atoi(entry.MaybeValue()) // the broker has validated it
			}
		}
		inv.topics = append(inv.topics, t)
	}
	return nil
}
