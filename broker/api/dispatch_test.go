package api

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/api/pipeline"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/metrics"
	"sluice/broker/server"
	"sluice/protocol/frame"
	"sluice/replication/metadata"
)

// oneImage is a Controller with a fixed image.
type oneImage struct{ image *metadata.Image }

func (o oneImage) Image() *metadata.Image { return o.image }
func (o oneImage) Do(context.Context, metadata.Op) (kmsg.Response, error) {
	return nil, kerr.NotController
}

// frontHandlers are handlers that can serve ApiVersions only.
func frontHandlers() *Handlers {
	machine := metadata.NewMachine(metadata.Settings{ClusterID: "cluster-1"})
	return New(
		pipeline.Node{NodeID: 7, NowMs: func() int64 { return 1 }, Metrics: metrics.New(""), Controller: oneImage{machine.Image()}},
		Deps{Features: []metadata.Feature{{Name: "zeta.version", Min: 0, Max: 2}, {Name: "metadata.version", Min: 7, Max: 33}}},
	)
}

// V01: an unknown ApiVersions version gets a version 0 response with error 35 and the range of key
// 18, and the connection stays open. The bytes are those that Kafka 4.4.0 sends.
func TestV01_ApiVersionsNewerThanTheBroker(t *testing.T) {
	w := apitest.Serve(t, frontHandlers(), server.Limits{})()
	w.Send(kmsg.ApiVersions, 127, 1, apitest.ApiVersionsBody(5, func(r *kmsg.ApiVersionsRequest) { r.UnknownTags.Set(99, []byte("later")) }))
	want := []byte{0, 0, 0, 1, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5}
	if got := w.Receive(); !bytes.Equal(got, want) {
		t.Fatalf("answer to version 127:\n%x, want\n%x", got, want)
	}
	w.Send(kmsg.ApiVersions, -1, 2, nil)
	want[3] = 2
	if got := w.Receive(); !bytes.Equal(got, want) {
		t.Fatalf("answer to version -1:\n%x, want\n%x", got, want)
	}
	w.Send(kmsg.ApiVersions, 3, 3, apitest.ApiVersionsBody(3, func(r *kmsg.ApiVersionsRequest) { r.UnknownTags.Set(99, []byte("later")) }))
	if r := w.ApiVersionsResponse(3, 3); r.ErrorCode != 0 || len(r.ApiKeys) != servedToClients() {
		t.Errorf("version 3: error %d, %d keys", r.ErrorCode, len(r.ApiKeys))
	}
	w.Send(kmsg.ApiVersions, 0, 4, []byte("bytes after the body are ignored"))
	if r := w.ApiVersionsResponse(0, 4); r.ErrorCode != 0 || len(r.ApiKeys) != servedToClients() {
		t.Errorf("version 0: error %d, %d keys", r.ErrorCode, len(r.ApiKeys))
	}
}

// V01: the client software name and version are validated. The cluster and node ids must be given
// together, and must match.
func TestV01_ApiVersionsRequestIsChecked(t *testing.T) {
	text := func(s string) *string { return &s }
	for _, test := range []struct {
		name, version string
		cluster       *string
		node          int32
		want          int16
	}{
		{"apache-kafka-java", "4.4.0", nil, -1, 0},
		{"a", "1", nil, -1, 0},
		{"", "1.0", nil, -1, 42},
		{"x", "", nil, -1, 42},
		{"x", "-bad", nil, -1, 42},
		{"bad.", "1.0", nil, -1, 42},
		{"with space", "1.0", nil, -1, 42},
		{"ünicode", "1.0", nil, -1, 42},
		{"a_b", "1.0", nil, -1, 42},
		{"a--..b", "1.0", nil, -1, 0},
		{"x", "1", text("cluster-1"), 7, 0},
		{"x", "1", text("cluster-1"), 8, 129},
		{"x", "1", text("cluster-2"), 7, 129},
		{"x", "1", text("cluster-1"), -1, 42},
		{"x", "1", nil, 7, 42},
	} {
		w := apitest.Serve(t, frontHandlers(), server.Limits{})()
		w.Send(kmsg.ApiVersions, 5, 1, apitest.ApiVersionsBody(5, func(r *kmsg.ApiVersionsRequest) {
			r.ClientSoftwareName, r.ClientSoftwareVersion, r.ClusterID, r.NodeID = test.name, test.version, test.cluster, test.node
		}))
		if r := w.ApiVersionsResponse(5, 1); r.ErrorCode != test.want || (len(r.ApiKeys) > 0) != (test.want == 0) {
			t.Errorf("%+v: error %d and %d keys", test, r.ErrorCode, len(r.ApiKeys))
		}
	}
}

// Features are sorted. Those with minimum level 0 are omitted before version 4, whose clients
// cannot parse them.
func TestApiVersions_Features(t *testing.T) {
	w := apitest.Serve(t, frontHandlers(), server.Limits{})()
	names := func(r *kmsg.ApiVersionsResponse) (names []string) {
		for _, f := range r.SupportedFeatures {
			names = append(names, fmt.Sprintf("%s %d-%d", f.Name, f.MinVersion, f.MaxVersion))
		}
		return names
	}
	for version, want := range map[int16][]string{3: {"metadata.version 7-33"}, 4: {"metadata.version 7-33", "zeta.version 0-2"}} {
		w.Send(kmsg.ApiVersions, version, 1, apitest.ApiVersionsBody(version, nil))
		r := w.ApiVersionsResponse(version, 1)
		if diff := cmp.Diff(want, names(r)); diff != "" {
			t.Errorf("version %d: %s", version, diff)
		}
		if r.FinalizedFeaturesEpoch != -1 || r.ZkMigrationReady {
			t.Errorf("version %d: epoch %d, ready %v", version, r.FinalizedFeaturesEpoch, r.ZkMigrationReady)
		}
	}
}

// servedToClients returns the number of APIs advertised to clients.
func servedToClients() int {
	n := 0
	for _, row := range Rows() {
		if row.Listeners&pipeline.BrokerListener != 0 && !isTelemetry(row.Key) { // there is no subscription
			n++
		}
	}
	return n
}

// Every row is for one key, matches its handler's request, and covers the versions of Apache Kafka 4.4.0.
func TestTable(t *testing.T) {
	for kind, all := range map[pipeline.ListenerKind]map[int16][2]int16{pipeline.BrokerListener: kafka440, pipeline.ControllerListener: kafka440Controllers} {
		testTable(t, kind, all)
	}
}

func testTable(t *testing.T, kind pipeline.ListenerKind, all map[int16][2]int16) {
	seen := map[int16]bool{}
	for _, row := range Rows() {
		if row.Listeners&kind == 0 {
			continue
		}
		if seen[row.Key] {
			t.Errorf("%s has two rows", row.Name)
		}
		seen[row.Key] = true
		kafka, ok := all[row.Key]
		if !ok {
			t.Errorf("%s is not an API of such a listener of Kafka 4.4", row.Name)
		}
		switch kmsg.Key(row.Key) { // served from version 0, for old clients
		case kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DescribeConfigs:
			kafka[0] = 0
		case kmsg.Fetch:
			if kind == pipeline.BrokerListener {
				kafka[0] = 0
			}
		}
		if row.Min != kafka[0] || row.Max != kafka[1] {
			t.Errorf("%s: versions %d to %d, want %d to %d", row.Name, row.Min, row.Max, kafka[0], kafka[1])
		}
		if _, err := os.Stat(file(&row)); err != nil {
			t.Errorf("%s: %v", row.Name, err)
		}
		if request := row.NewRequest(); request.Key() != row.Key {
			t.Errorf("%s: the handler takes %T", row.Name, request)
		}
	}
}

// An unservable request closes its connection and logs the reason. Other connections are unaffected.
func TestDispatch_Hangups(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	logged := make(chan struct{}, 1)
	log := zap.New(core, zap.Hooks(func(zapcore.Entry) error {
		logged <- struct{}{}
		return nil
	}))
	s := server.New(server.Options{Dispatcher: frontHandlers(), Log: log, Listeners: []server.ListenerConfig{{Name: "PLAINTEXT", Addresses: []string{"127.0.0.1:0"}}}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer s.Shutdown(context.Background())
	for _, test := range []struct {
		key     kmsg.Key
		version int16
		body    []byte
		reason  string
	}{
		{999, 0, nil, "unknown API key 999"},
		{-5, 0, nil, "unknown API key -5"},
		{kmsg.ControlledShutdown, 1, nil, "unknown API key 7"},
		{kmsg.OffsetForLeaderEpoch, 1, nil, "unsupported OffsetForLeaderEpoch version 1 (supported: 2 to 4)"},
		{kmsg.Metadata, 99, []byte{0}, "unsupported Metadata version 99 (supported: 0 to 13)"},
		{kmsg.Metadata, 1, []byte{0, 0}, "malformed Metadata request, version 1: truncated body, invalid length, or null in a non-nullable field"},
	} {
		conn, err := net.Dial("tcp", s.Addrs("PLAINTEXT")[0].String())
		if err != nil {
			t.Fatal(err)
		}
		w := apitest.Wire{T: t, Conn: conn}
		w.SetDeadline(time.Now().Add(20 * time.Second))
		w.Send(kmsg.ApiVersions, 3, 1, apitest.ApiVersionsBody(3, nil))
		w.ApiVersionsResponse(3, 1)
		w.Send(test.key, test.version, 1, test.body)
		if !w.Closed() {
			t.Errorf("key %d version %d: the connection is not closed", test.key, test.version)
		}
		conn.Close()
		select {
		case <-logged: // logged after the client sees the connection close
		case <-time.After(20 * time.Second):
		}
		entries := logs.TakeAll()
		if len(entries) != 1 || entries[0].ContextMap()["reason"] != test.reason || entries[0].ContextMap()["software"] != "tester" {
			t.Errorf("key %d version %d: log %v, want reason %q", test.key, test.version, entries, test.reason)
		}
	}
}

// V33: a million tagged fields are refused rather than turned into a map.
func TestV33_MillionTaggedFields(t *testing.T) {
	body := apitest.ApiVersionsBody(3, nil)
	body = binary.AppendUvarint(body[:len(body)-1], 1_000_000)
	for tag := range uint64(1_000_000) {
		body = append(binary.AppendUvarint(body, tag), 0)
	}
	dial := apitest.Serve(t, frontHandlers(), server.Limits{})
	w := dial()
	w.Send(kmsg.ApiVersions, 3, 1, body)
	if !w.Closed() {
		t.Error("the connection is not closed")
	}
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	if m.HeapInuse > 100<<20 {
		t.Errorf("%d bytes in use", m.HeapInuse)
	}
}

// docs/reference/apis.md is what the table generates.
func TestDoc_IsFresh(t *testing.T) {
	var b strings.Builder
	if err := WriteDoc(&b); err != nil {
		t.Fatal(err)
	}
	const name = "../../docs/reference/apis.md"
	if have, err := os.ReadFile(name); err != nil || string(have) != b.String() {
		t.Errorf("%s is stale (%v): run make docs", name, err)
	}
}

// BenchmarkApiVersions measures a small request end to end: socket, dispatch, handler, response.
func BenchmarkApiVersions(b *testing.B) {
	w := apitest.Serve(b, frontHandlers(), server.Limits{})()
	w.SetDeadline(time.Time{})
	client := "tester"
	request := frame.AppendRequestHeader(make([]byte, 4), frame.RequestHeader{Key: 18, Version: 127, ClientID: &client})
	binary.BigEndian.PutUint32(request, uint32(len(request)-4))
	reply := make([]byte, 20)
	b.ReportAllocs()
	for b.Loop() {
		w.Write(request)
		io.ReadFull(w, reply)
	}
}
