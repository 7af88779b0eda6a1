package tests

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// registryWorld is a cluster in virtual time. Its requests go to each node in turn, so every test also checks
// that a client reads its own writes on any node.
type registryWorld struct {
	*brokertest.Cluster
	urls     []string
	requests int
	header   http.Header // added to each request
}

func runRegistry(t *testing.T, nodes int, config broker.Config, test func(*registryWorld)) {
	config.SchemaRegistry = "localhost:0"
	brokertest.RunWith(t, nodes, config, func(c *brokertest.Cluster) {
		w := &registryWorld{Cluster: c, header: http.Header{}}
		for _, node := range c.Nodes {
			w.urls = append(w.urls, node.SchemaRegistryURL())
		}
		test(w)
	})
}

var timestamp = regexp.MustCompile(`"ts":\d{12,}`)

func (w *registryWorld) try(url, request, body string) (string, error) {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(w.Context(), method, url+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	r.Header, r.Host = w.header.Clone(), cmp.Or(w.header.Get("Host"), r.Host)
	response, err := w.HTTP().Transport.RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return strings.TrimSpace(fmt.Sprintf("%d %s", response.StatusCode, timestamp.ReplaceAll(text, []byte(`"ts":0`)))), err
}

// do returns the status and the body of a request such as "GET /subjects".
func (w *registryWorld) do(request, body string) string {
	w.Helper()
	w.requests++
	response, err := w.try(w.urls[w.requests%len(w.urls)], request, body)
	w.Must(err)
	return response
}

// expect checks that a response contains a text.
func (w *registryWorld) expect(request, body, want string) {
	w.Helper()
	if got := w.do(request, body); !strings.Contains(got, want) {
		w.Fatalf("%s: got %s, want %s", request, got, want)
	}
}

// avroRecord returns the body that registers an Avro record with int fields that have defaults.
func avroRecord(name string, fields ...string) string {
	for i, field := range fields {
		fields[i] = `{"name":"` + field + `","type":"int","default":0}`
	}
	return proposal("", `{"type":"record","name":"`+name+`","fields":[`+strings.Join(fields, ",")+`]}`)
}

func proposal(schemaType, text string) string {
	body, _ := json.Marshal(map[string]string{"schemaType": schemaType, "schema": text})
	return string(body)
}
