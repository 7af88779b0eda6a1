package tests

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/newwork"
	"sluice/client/queue"
	"sluice/protocol/ext/owntopic"
)

var (
	recoverSeeds = flag.Int("recover.seeds", 1, "seeds of TestRecoverModel")
	recoverFirst = flag.Int("recover.first", 0, "first seed of TestRecoverModel")
)

// TestRecoverModel takes any combination of data disks, metadata logs and the bucket from a cluster, twice. An
// operator then does only what `sluice recover` prints.
//
// Invariants: the cluster becomes healthy. It has every record, offset, schema and user of which a copy has
// survived, a plan has named whatever else is gone, and no schema ID has two meanings.
//
// A seed fixes the losses, but not the order of the nodes' goroutines.
func TestRecoverModel(t *testing.T) {
	t.Parallel()
	seeds := []int{173} // The comparison with an emptied bucket directly follows an election.
	for n := range *recoverSeeds {
		if seed := *recoverFirst + n; !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			atDisaster(t, 4, seed%3 == 2, seed%5 != 4, func(d *disaster) {
				e := newEstate(d)
				random := rand.New(rand.NewPCG(uint64(seed), 1))
				work := d.BeginWork()
				for range 2 {
					e.use()
					e.suffer(random)
					e.recoverAndCheck()
					e.recreateIfLost(work)
					d.Audit(work)
				}
			})
		})
	}
}

// recreateIfLost sets the audit up again if a rebuilt metadata log lacks its queue or one of its topics.
func (e *estate) recreateIfLost(work *brokertest.Work) {
	partitions := e.partitions()
	hasTopics := len(partitions[newwork.Topic].Replicas) > 0 && len(partitions[newwork.Queue].Replicas) > 0
	if !hasTopics {
		work.Close() // its producers know a topic by its old ID
	}
	e.withClient(time.Minute, func(ctx context.Context, client *kgo.Client) {
		queues := queue.NewClient(client)
		_, err := queues.Describe(ctx, newwork.Queue)
		hasQueue := !errors.Is(err, queue.ErrNotFound)
		if !hasQueue {
			e.Must(queues.DeleteNamedGroups(ctx, newwork.Queue)) // as `sluice queue create` asks
		}
		if hasTopics && hasQueue {
			return
		}
		if err := work.Recreate(ctx); !hasQueue || !errors.Is(err, queue.ErrExists) {
			e.Must(err)
		}
	})
}

// An estate is what the users of a disaster's cluster have stored.
type estate struct {
	*disaster
	items     []item
	round     int
	schemaIDs map[int]string // each ID that the registry has handed out, with its subject
}

// An item is a record, a group's offset, a schema or a user. Its name occurs in every copy of it.
type item struct {
	kind, name string
	topic      string // in whose log the disks keep it; "" for the metadata log
}

// estateTopics have one partition each.
var estateTopics = []struct {
	name     string
	replicas []int32
	configs  []string
}{
	{"tiered", []int32{1, 2, 3}, []string{"remote.storage.enable=true", "retention.ms=-1"}},
	{"plain", []int32{2, 3, 4}, nil},
	{"table", []int32{3, 4, 1}, []string{"cleanup.policy=compact"}},
	{"single", []int32{4}, nil},
}

func newEstate(d *disaster) *estate { return &estate{disaster: d, schemaIDs: map[int]string{}} }

// use creates the topics that are missing, and stores one more item of each kind.
func (e *estate) use() {
	for _, topic := range estateTopics {
		if _, exists := e.partitions()[topic.name]; exists {
			continue
		}
		e.create(topic.name, min(2, len(topic.replicas)), topic.replicas...)
		for _, config := range topic.configs {
			key, value, _ := strings.Cut(config, "=")
			if e.bucket != nil || key != "remote.storage.enable" {
				e.alter(topic.name, key, value)
			}
		}
	}
	e.store()
}

func (d *disaster) admin(f func(context.Context, *kadm.Client)) {
	d.withClient(20*time.Second, func(ctx context.Context, client *kgo.Client) { f(ctx, kadm.NewClient(client)) })
}

// store notes only what the cluster has acknowledged.
func (e *estate) store() {
	e.round++
	name := func(kind string) string { return fmt.Sprintf("%s.%03d.end", kind, e.round) }
	e.withClient(10*time.Second, func(ctx context.Context, client *kgo.Client) {
		var records []*kgo.Record
		for _, topic := range estateTopics {
			records = append(records, &kgo.Record{Topic: topic.name, Key: []byte(name(topic.name)), Value: []byte(name(topic.name))})
		}
		for _, r := range client.ProduceSync(ctx, records...) {
			if r.Err == nil {
				e.items = append(e.items, item{"record", string(r.Record.Value), r.Record.Topic})
			}
		}
	})
	e.admin(func(ctx context.Context, admin *kadm.Client) {
		var offsets kadm.Offsets
		offsets.AddOffset("tiered", 0, 0, -1)
		if admin.CommitAllOffsets(ctx, name("group"), offsets) == nil {
			e.items = append(e.items, item{"group", name("group"), owntopic.Offsets})
		}
	})
	e.admin(func(ctx context.Context, admin *kadm.Client) {
		altered, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name("user"), Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"}})
		if err == nil && altered.Error() == nil {
			e.items = append(e.items, item{"user", name("user"), ""})
		}
	})
	schema := fmt.Sprintf(`{"schema":"{\"type\":\"record\",\"name\":\"R%d\",\"fields\":[]}"}`, e.round)
	var registered struct{ ID int }
	if e.registry(http.MethodPost, "/subjects/"+name("schema")+"/versions", schema, &registered) {
		e.items = append(e.items, item{"schema", name("schema"), owntopic.Schemas})
		if earlier, used := e.schemaIDs[registered.ID]; used {
			e.Errorf("the schema ID %d of %s is used again for %s", registered.ID, earlier, name("schema"))
		}
		e.schemaIDs[registered.ID] = name("schema")
	}
}

func (e *estate) registry(method, route, body string, into any) bool {
	id := int32(slices.IndexFunc(e.Nodes, func(b *broker.Broker) bool { return b != nil }) + 1)
	transport := &http.Transport{DialContext: e.Network.DialContext}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(e.Context(), method, fmt.Sprintf("http://node%d:%d%s", id, registryPort, route), strings.NewReader(body))
	e.Must(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Transport: transport, Timeout: 30 * time.Second}).Do(request)
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(into) == nil
}

// suffer may let a node fall behind, and then takes disks, logs and the bucket away.
func (e *estate) suffer(random *rand.Rand) {
	if random.IntN(2) == 0 {
		behind := int32(1 + random.IntN(len(e.Nodes)))
		e.Logf("node %d falls behind", behind)
		e.Halt(behind)
		e.Settle(5 * time.Second)
		e.store()
	}
	if random.IntN(4) > 0 { // for the uploads
		e.Settle(30 * time.Second)
	}
	if random.IntN(2) == 0 {
		e.store()
	}
	// The odds differ by incident, so that both single losses and total ones are common.
	dataOdds, metadataOdds := []int{0, 30, 60, 100}[random.IntN(4)], []int{0, 30, 60, 100}[random.IntN(4)]
	var data, logs, struck []int32
	for _, id := range e.IDs() {
		if random.IntN(100) < dataOdds {
			data = append(data, id)
		}
		if random.IntN(100) < metadataOdds {
			logs = append(logs, id)
		}
		if slices.Contains(data, id) || slices.Contains(logs, id) || random.IntN(5) == 0 {
			struck = append(struck, id)
		}
	}
	e.Crash(struck...)
	e.wipe(brokertest.DataDir, data...)
	for _, id := range logs {
		switch random.IntN(4) {
		case 0:
			e.damageMetadata(id)
		case 1:
			e.wipe(siteMetadataDir+"/__cluster_metadata-0", id)
		default:
			e.wipe(siteMetadataDir, id)
		}
	}
	if e.bucket != nil && random.IntN(6) == 0 {
		e.emptyBucket()
	}
}

func (e *estate) recoverAndCheck() {
	survivors := e.survivingItems()
	e.recover()
	e.Logf("recovered with %d commands", e.commands)
	present := e.presentItems()
	for _, it := range e.items {
		switch {
		case present[it]:
		// An offset means nothing without its topic.
		case it.kind == "group" && len(e.partitions()["tiered"].Replicas) == 0:
		case survivors[it] != "":
			e.Errorf("%s is gone, although %s had it", it.name, survivors[it])
		case !e.wasNamed(it):
			e.Errorf("%s is gone, and no plan has said so: %v", it.name, e.named)
		}
	}
	if e.Failed() {
		e.Fatal(e.describe())
	}
	e.items = slices.DeleteFunc(e.items, func(it item) bool { return !present[it] })
	if again := e.command(anywhere, "--apply"); again.Status != recovery.Healthy || len(again.Done) > 0 {
		e.Fatalf("a second recovery is %s after %v", again.Status, again.Done)
	}
}

// wasNamed reports whether a plan has named the item's partition, or a whole that it is a part of.
func (e *estate) wasNamed(it item) bool {
	return slices.ContainsFunc(e.named, func(loss plan.Loss) bool {
		ofNode := strings.HasPrefix(loss.Of, "node ") || strings.HasPrefix(loss.Of, "the controller at ")
		return ofNode || strings.Contains(loss.Of, "the metadata") || it.topic != "" && strings.HasPrefix(loss.Of, it.topic+"-")
	})
}

// survivingItems searches the disks and the bucket, and says where each item is that it finds.
func (e *estate) survivingItems() map[item]string {
	found := map[item]string{}
	search := func(where string, content []byte, holds func(item) bool) {
		for _, it := range e.items {
			if holds(it) && bytes.Contains(content, []byte(it.name)) {
				found[it] = where
			}
		}
	}
	for i, disk := range brokertest.CloneDisks(e.Disks) {
		for name, content := range brokertest.ReadDisk(e.T, disk, "/") {
			log := path.Base(path.Dir(name))
			search(fmt.Sprintf("%s on node %d", name, i+1), content, func(it item) bool {
				if it.topic == "" {
					return log == "__cluster_metadata-0" && !e.damaged[int32(i+1)]
				}
				return path.Ext(name) == ".log" && slices.Contains([]string{it.topic + "-0", it.topic + "-1"}, log)
			})
		}
	}
	if e.bucket != nil {
		e.searchBucket(search)
	}
	return found
}

// searchBucket counts a segment once it has its manifest, and a copy or a list of schemas once a state names it.
func (e *estate) searchBucket(search func(string, []byte, func(item) bool)) {
	objects := map[string][]byte{}
	var states []byte
	for name, stored := range e.bucket.Objects() {
		content := []byte(stored)
		if unzipped, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			content, _ = io.ReadAll(unzipped)
			content = withBase64Decoded(content)
		}
		objects[name] = content
		if strings.HasSuffix(name, ".state.json.gz") {
			states = append(states, content...)
		}
	}
	for name, content := range objects {
		_, hasManifest := objects[strings.TrimSuffix(name, ".log")+".rsm-manifest"]
		if hasManifest || strings.HasSuffix(name, ".state.json.gz") || bytes.Contains(states, []byte(filepath.Base(name))) {
			search(name, content, func(item) bool { return true })
		}
	}
}

func withBase64Decoded(document []byte) []byte {
	all := slices.Clone(document)
	for text := range bytes.SplitSeq(document, []byte(`"`)) {
		if decoded, err := base64.StdEncoding.DecodeString(string(text)); err == nil {
			all = append(all, decoded...)
		}
	}
	return all
}

// presentItems asks the cluster as a client does.
func (e *estate) presentItems() map[item]bool {
	var names []string
	for _, topic := range estateTopics {
		if _, exists := e.partitions()[topic.name]; exists {
			names = append(names, e.read(topic.name)...)
		}
	}
	var subjects []string
	if !e.registry(http.MethodGet, "/subjects", "", &subjects) {
		e.Fatalf("the registry does not answer\n%s", e.describe())
	}
	names = append(names, subjects...)
	present := map[item]bool{}
	e.admin(func(ctx context.Context, admin *kadm.Client) {
		users, err := admin.DescribeUserSCRAMs(ctx)
		e.Must(err)
		for _, it := range e.items {
			_, isUser := users[it.name]
			present[it] = isUser || slices.Contains(names, it.name)
			if it.kind == "group" {
				offsets, _ := admin.FetchOffsets(ctx, it.name) // an unknown group has none
				_, present[it] = offsets.Lookup("tiered", 0)
			}
		}
	})
	return present
}
