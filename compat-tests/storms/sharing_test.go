package storms

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const wideTopic, widePartitions = "wide", 1000

type namedStorm struct {
	name string
	run  func(*sharedCluster, *testing.T)
}

// One user drives each share to its limit, beside the quiet application. The storms of a list share a
// cluster, so the later ones meet the state that the earlier ones have left.
func TestSharing(t *testing.T) {
	for name, storms := range map[string][]namedStorm{
		"load": {
			{"uploads", (*sharedCluster).slowUploads}, {"responses", (*sharedCluster).largeResponses},
			{"fetches", (*sharedCluster).waitingFetches}, {"connections", (*sharedCluster).leakedConnections},
			{"backlog", (*sharedCluster).backlog}, {"producers", (*sharedCluster).shortLivedProducers},
		},
		"state": {{"schemas", (*sharedCluster).schemas}, {"partitions", (*sharedCluster).partitions}},
	} {
		for _, limitMiB := range []int{128, 256, 1024} {
			t.Run(fmt.Sprintf("%s in %d MiB", name, limitMiB), func(t *testing.T) {
				if name == "state" {
					requireCgroup(t)
				}
				c := startSharedCluster(t, limitMiB)
				must(t, c.createTopic(t.Context(), wideTopic, widePartitions, 1))
				stop := c.startQuietApplication(t)
				for _, s := range storms {
					t.Run(s.name, func(t *testing.T) {
						s.run(c, t)
						c.checkNodes(t)
					})
				}
				t.Logf("the quiet application's longest round took %s", stop())
			})
		}
	}
}

// A slowLink sends about 300 KB a second.
type slowLink struct{ net.Conn }

func (l slowLink) Write(p []byte) (written int, err error) {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for chunk := range slices.Chunk(p, 32<<10) {
		<-tick.C
		n, err := l.Conn.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func (c *sharedCluster) slowUploads(t *testing.T) {
	must(t, c.createTopic(t.Context(), "uploads", 3, 3))
	slowly := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := noisyDialer.DialContext(ctx, network, address)
		return slowLink{conn}, err
	})
	value := make([]byte, 900_000)
	c.repeat(t, c.limitMiB/4, func(ctx context.Context, client *kgo.Client) {
		client.ProduceSync(ctx, &kgo.Record{Topic: "uploads", Value: value})
	}, slowly, kgo.ProducerBatchCompression(kgo.NoCompression()))
	sustain(t, c.fills(t, "requests", 0.25)) // from there on, requests of this class queue
}

func (c *sharedCluster) largeResponses(t *testing.T) {
	one := []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: wideTopic}}
	c.repeat(t, 40, func(ctx context.Context, client *kgo.Client) {
		_, _ = client.SeedBrokers()[0].Request(ctx, &kmsg.DescribeConfigsRequest{Resources: slices.Repeat(one, 8*c.limitMiB)})
	})
	sustain(t, func() bool { return c.share(t, "responses", "waiting") > 0 })
}

func (c *sharedCluster) waitingFetches(t *testing.T) {
	c.repeat(t, c.limitMiB/2, func(ctx context.Context, client *kgo.Client) { client.PollFetches(ctx) },
		kgo.ConsumeTopics(wideTopic), kgo.DisableFetchSessions(), kgo.FetchMaxWait(20*time.Second))
	sustain(t, c.fills(t, "waiting_fetches", 0.7))
}

// askRegistry leaves its connection open until the test ends.
func (c *sharedCluster) askRegistry(t *testing.T, client *http.Client, method, path, body string) (string, error) {
	t.Helper()
	t.Cleanup(client.CloseIdleConnections)
	request, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.target().IP+registryPort+path, strings.NewReader(body))
	must(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return string(text), err
}

func noisyHTTP() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: noisyDialer.DialContext}}
}

// On the largest node, the limit on open files can come before that on memory.
func (c *sharedCluster) leakedConnections(t *testing.T) {
	sustain(t, func() bool {
		const attempts, connectionBytes = 500, 64 << 10
		before := c.share(t, "connections", "used_bytes")
		for range attempts {
			_, _ = c.askRegistry(t, noisyHTTP(), http.MethodGet, "/schemas/types", "") // it may be refused
		}
		grown := c.share(t, "connections", "used_bytes") - before
		for range 50 {
			c.noisyClient(t).ForceMetadataRefresh()
		}
		return grown < attempts/2*connectionBytes && c.fills(t, "connections", 0.25)()
	})
	t.Logf("connections hold %.0f of %.0f bytes", c.share(t, "connections", "used_bytes"), c.share(t, "connections", "limit_bytes"))
}

func (c *sharedCluster) backlog(t *testing.T) {
	client := c.noisyClient(t)
	for _, name := range []string{"reminders", "renewals", "reports", "retries"} {
		must(t, c.createTopic(t.Context(), name, 8, 3))
		c.run(t, "queue", "create", name, "--topic", name, "--fifo", "--delay", "24h")
		for i := range 1000 * c.limitMiB {
			client.Produce(t.Context(), &kgo.Record{Topic: name, Key: []byte(strconv.Itoa(i))}, nil)
		}
		must(t, client.Flush(t.Context()))
		c.run(t, "queue", "describe", name)
	}
	sustain(t, c.fills(t, "queue_index", 0.75))
}

func (c *sharedCluster) shortLivedProducers(t *testing.T) {
	sustain(t, func() bool {
		for range c.limitMiB / 32 {
			client := c.noisyClient(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			var records []*kgo.Record
			for i := range int32(widePartitions) {
				records = append(records, &kgo.Record{Topic: wideTopic, Partition: i})
			}
			must(t, client.ProduceSync(t.Context(), records...).FirstErr())
			client.Close()
		}
		return metric(t, c.target(), "sluice_producer_state_forgotten_total") > 0
	})
}

func (c *sharedCluster) schemas(t *testing.T) {
	client, doc := noisyHTTP(), strings.Repeat("x", 200_000)
	for i := range 5 * c.limitMiB {
		schema := fmt.Sprintf(`{"type":"record","name":"E%d","doc":%q,"fields":[]}`, i, doc)
		response, err := c.askRegistry(t, client, http.MethodPost, fmt.Sprintf("/subjects/s%d/versions", i), fmt.Sprintf(`{"schema":%q}`, schema))
		must(t, err)
		if strings.Contains(response, "The registry is full") {
			return
		}
	}
	t.Error("the registry has refused no schema")
}

func (c *sharedCluster) partitions(t *testing.T) {
	for i := range c.limitMiB {
		err := c.createTopic(t.Context(), fmt.Sprint("more", i), 500, 1)
		if errors.Is(err, kerr.PolicyViolation) {
			return
		}
		must(t, err)
	}
	t.Error("the controller has refused no topic")
}
