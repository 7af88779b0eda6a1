package registry_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/memnet"
)

// world is a cluster in virtual time. Its requests go to each node in turn, so every test also checks
// that a client reads its own writes on any node.
type world struct {
	*testing.T
	cluster  *broker.Cluster
	network  *memnet.Network
	urls     []string
	requests int
	header   http.Header // added to each request
}

func run(t *testing.T, nodes int, c broker.Config, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, network: new(memnet.Network), header: http.Header{}}
		c.Dev, c.Ephemeral, c.Network, c.SchemaRegistry = true, true, w.network, "localhost:0"
		var err error
		w.cluster, err = broker.StartCluster(t.Context(), c, nodes)
		w.must(err)
		t.Cleanup(func() { w.must(w.cluster.Stop(context.Background())) })
		for _, node := range w.cluster.Nodes() {
			w.urls = append(w.urls, node.SchemaRegistryURL())
		}
		test(w)
	})
}

// must fails the test if the last of a call's results is an error.
func (w *world) must(results ...any) {
	w.Helper()
	if err := results[len(results)-1]; err != nil {
		w.Fatal(err)
	}
}

var timestamp = regexp.MustCompile(`"ts":\d{12,}`)

func (w *world) try(url, request, body string) (string, error) {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(w.Context(), method, url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header, r.Host = w.header.Clone(), cmp.Or(w.header.Get("Host"), r.Host)
	response, err := (&http.Transport{DialContext: w.network.DialContext, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return strings.TrimSpace(fmt.Sprintf("%d %s", response.StatusCode, timestamp.ReplaceAll(text, []byte(`"ts":0`)))), err
}

// do returns the status and the body of a request such as "GET /subjects".
func (w *world) do(request, body string) string {
	w.Helper()
	w.requests++
	response, err := w.try(w.urls[w.requests%len(w.urls)], request, body)
	w.must(err)
	return response
}

// expect checks that a response contains a text.
func (w *world) expect(request, body, want string) {
	w.Helper()
	if got := w.do(request, body); !strings.Contains(got, want) {
		w.Fatalf("%s: got %s, want %s", request, got, want)
	}
}

func (w *world) kafka(options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.cluster.Addresses()...), kgo.Dialer(w.network.DialContext), kgo.MetadataMinAge(100*time.Millisecond))...)
	w.must(err)
	w.Cleanup(cl.Close)
	return cl
}

// createTopic takes configs of the form KEY=VALUE.
func (w *world) createTopic(name string, partitions int32, configs ...string) {
	w.Helper()
	values := map[string]*string{}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		values[key] = &value
	}
	w.must(kadm.NewClient(w.kafka()).CreateTopic(w.Context(), partitions, -1, values, name))
}

// record returns the body that registers an Avro record with int fields that have defaults.
func record(name string, fields ...string) string {
	for i, field := range fields {
		fields[i] = `{"name":"` + field + `","type":"int","default":0}`
	}
	return proposal("", `{"type":"record","name":"`+name+`","fields":[`+strings.Join(fields, ",")+`]}`)
}

func proposal(schemaType, text string) string {
	body, _ := json.Marshal(map[string]string{"schemaType": schemaType, "schema": text})
	return string(body)
}
