package wire

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

// BenchmarkProduce_10000ACLs compares the broker's CPU time per Produce request with 10,000 ACLs
// and without an authorizer. Each request holds one record of 100 bytes, the worst case for a cost
// per request. One iteration alternates between a fresh pair of brokers, so that drift cancels.
func BenchmarkProduce_10000ACLs(b *testing.B) {
	turns, requestsPerTurn := 50, 500
	if testing.Short() {
		turns = 2
	}
	builder := record.NewBuilder(record.Unattributed())
	builder.Add(record.Record{TimestampMs: record.NoTimestamp, Value: make([]byte, 100)})
	batch, err := builder.Build()
	if err != nil {
		b.Fatal(err)
	}
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "orders-520", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	var cpu [2]float64
	for b.Loop() {
		brokers := [2]*sluicetest.Process{sluicetest.Start(b), startWithManyACLs(b)}
		var conns [2]*sluicetest.Raw
		for i, p := range brokers {
			conns[i] = sluicetest.Dial(b, p.Address)
			topics := []kmsg.MetadataRequestTopic{{Topic: &request.Topics[0].Topic}}
			sluicetest.Ask[*kmsg.MetadataResponse](conns[i], &kmsg.MetadataRequest{Topics: topics}, 1)
			cpu[i] -= cpuNanoseconds(b, p)
		}
		for n := range 2 * turns * requestsPerTurn {
			response := sluicetest.Ask[*kmsg.ProduceResponse](conns[n/requestsPerTurn%2], request, 12)
			if code := response.Topics[0].Partitions[0].ErrorCode; code != 0 {
				b.Fatalf("error code %d", code)
			}
		}
		for i, p := range brokers {
			cpu[i] += cpuNanoseconds(b, p)
			p.Stop()
		}
	}
	requests := float64(b.N * turns * requestsPerTurn)
	b.ReportMetric(cpu[0]/requests, "open-cpu-ns/request")
	b.ReportMetric(cpu[1]/requests, "acls-cpu-ns/request")
	b.ReportMetric(100*(cpu[1]/cpu[0]-1), "%added")
}

// startWithManyACLs gives each of 1,000 literal and prefixed patterns ten principals. The client
// is one of them, and is no super user.
func startWithManyACLs(b *testing.B) *sluicetest.Process {
	p := sluicetest.Start(b, "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--set", "allow.everyone.if.no.acl.found=true")
	var request kmsg.CreateACLsRequest
	for i := range 10_000 {
		binding := acl.Binding{
			Type: acl.Topic, Pattern: acl.Literal, Name: fmt.Sprint("orders-", i/10), Principal: fmt.Sprint("User:app-", i),
			Host: "127.0.0.0/8", Operation: acl.Write, Permission: acl.Allow,
		}
		if i < 1000 {
			binding.Pattern = acl.Prefixed
		}
		if i%10 == 0 {
			binding.Principal = "User:ANONYMOUS"
		}
		request.Creations = append(request.Creations, binding.Creation())
	}
	for _, result := range sluicetest.Ask[*kmsg.CreateACLsResponse](sluicetest.Dial(b, p.Address), &request, 3).Results {
		if result.ErrorCode != 0 {
			b.Fatalf("CreateAcls: error code %d", result.ErrorCode)
		}
	}
	return p
}

func cpuNanoseconds(b *testing.B, p *sluicetest.Process) (total float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.PID()))
	for _, file := range threads {
		var ns float64
		text, _ := os.ReadFile(file) // the thread may have exited
		if _, err := fmt.Sscan(string(text), &ns); err == nil {
			total += ns
		}
	}
	if total == 0 {
		b.Fatal("this benchmark needs Linux's /proc/PID/task/*/schedstat")
	}
	return total
}
