package schemas

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

var (
	confluent = flag.String("confluent", "", "the class path of Confluent's server; without it, the tests use its recorded responses")
	stories   = flag.Uint64("stories", recordedStories, "how many stories of each kind to send to Confluent's server")
	record    = flag.Bool("record", false, "rewrite "+recording)
)

// The recording has a line "KIND/SEED DIGEST" for each story: the digest of what Confluent's server answered.
const (
	recording       = "testdata/confluent-8.3.1.digests"
	recordedStories = 300
)

// startRegistry starts a broker, and returns the URL of its registry.
func startRegistry(t *testing.T) (url string, broker *sluicetest.Process) {
	address := sluicetest.FreeAddress(t)
	return "http://" + address, sluicetest.Start(t, "--schema-registry", address)
}

// startConfluent is startRegistry for Confluent's server, which gets a broker of its own.
func startConfluent(t *testing.T) (url string, broker *sluicetest.Process) {
	broker = sluicetest.Start(t, "--set", "group.initial.rebalance.delay.ms=0")
	address, properties := sluicetest.FreeAddress(t), filepath.Join(t.TempDir(), "registry.properties")
	text := fmt.Sprintf("listeners=http://%s\nhost.name=127.0.0.1\nkafkastore.bootstrap.servers=PLAINTEXT://%s\n", address, broker.Address)
	if err := os.WriteFile(properties, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const main = "io.confluent.kafka.schemaregistry.rest.SchemaRegistryMain"
	sluicetest.StartProgram(t, sluicetest.Program{Name: "Confluent's server", Command: sluicetest.Java(*confluent, main, properties)})
	sluicetest.Eventually(t, 3*time.Minute, func(ctx context.Context) error {
		// It serves reads before it can write. This write changes nothing.
		status, body, err := request{"PUT", "/mode", object{"mode": "READWRITE"}}.send(ctx, "http://"+address)
		if err == nil && status != http.StatusOK {
			return fmt.Errorf("%d %s", status, body)
		}
		return err
	})
	return "http://" + address, broker
}

func (r request) send(ctx context.Context, url string) (status int, body []byte, err error) {
	if r.body != nil {
		body = []byte(toJSON(r.body))
	}
	sent, err := http.NewRequestWithContext(ctx, r.method, url+r.path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	sent.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(sent)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

// errorType matches those of Protobuf and JSON Schema. TestAvroMatchesJava compares Avro's.
var errorType = regexp.MustCompile(`errorType:"(\w+)"`)

// essence returns a response without what may differ: times, sentences, and how often an error type occurs.
func (r request) essence(status int, body []byte) string {
	var decoded any
	if json.Unmarshal(body, &decoded) != nil {
		return fmt.Sprint(status, " ", string(body))
	}
	items, isList := decoded.([]any)
	if !isList {
		items = []any{decoded}
	}
	if strings.HasPrefix(r.path, "/schemas/ids/") { // Confluent's server lists subjects in the order of a hash table
		slices.SortFunc(items, func(a, b any) int { return strings.Compare(toJSON(a), toJSON(b)) })
	}
	for _, item := range items {
		fields, _ := item.(object)
		delete(fields, "ts")
		if r.method == "POST" {
			delete(fields, "deleted") // Confluent's server omits it from some look-ups
		}
		for _, name := range []string{"message", "messages"} {
			if fields[name] != nil {
				fields[name] = slices.Compact(slices.Sorted(slices.Values(errorType.FindAllString(fmt.Sprint(fields[name]), -1))))
			}
		}
	}
	return fmt.Sprint(status, " ", toJSON(decoded))
}

func (s story) responses(t *testing.T, url string) (responses []string) {
	for _, r := range s {
		status, body, err := r.send(t.Context(), url)
		if err != nil {
			t.Fatal(err)
		}
		responses = append(responses, r.essence(status, body))
	}
	return responses
}

func digest(responses []string) string {
	sum := sha256.Sum256([]byte(strings.Join(responses, "\n")))
	return fmt.Sprintf("%x", sum[:4])
}

// reportFirstDifference shows the requests up to the first one that has different responses.
func (s story) reportFirstDifference(t *testing.T, ours, theirs []string) {
	var history strings.Builder
	for i, r := range s {
		fmt.Fprintf(&history, "%s %s %s\n", r.method, r.path, toJSON(r.body))
		if ours[i] != theirs[i] {
			t.Errorf("\n%sSluice:    %s\nConfluent: %s", &history, ours[i], theirs[i])
			return
		}
	}
}

func TestSameResponsesAsConfluent(t *testing.T) {
	if *confluent == "" && (*record || *stories > recordedStories) {
		t.Fatal("-record and more -stories need -confluent")
	}
	recorded, err := os.ReadFile(recording)
	if err != nil {
		t.Fatal(err)
	}
	ours, _ := startRegistry(t)
	var theirs string
	if *confluent != "" {
		theirs, _ = startConfluent(t)
	}
	var digests bytes.Buffer
	compare := func(name string, s story) {
		t.Run(name, func(t *testing.T) {
			got := s.responses(t, ours)
			if theirs == "" {
				if !bytes.Contains(recorded, fmt.Appendf(nil, "%s %s\n", name, digest(got))) {
					t.Errorf("the responses differ from the recorded ones; -confluent shows how:\n%s", strings.Join(got, "\n"))
				}
				return
			}
			want := s.responses(t, theirs)
			s.reportFirstDifference(t, got, want)
			fmt.Fprintf(&digests, "%s %s\n", name, digest(want))
		})
	}
	// This story comes first, because a read in the default context also searches the others.
	compare("default/0", apiStory("", 0, 1000))
	for _, kind := range storyKinds {
		for seed := range *stories {
			compare(fmt.Sprint(kind.name, "/", seed), kind.tell(fmt.Sprintf(":.%s%d:", kind.name, seed), seed))
		}
	}
	if *record {
		if err := os.WriteFile(recording, digests.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
