package interchange

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// Each broker continues from the delivery state that the other saved. Java's share consumer reads
// from Sluice, and the command line works against both.
func TestShareGroup_ThereAndBack(t *testing.T) {
	k := newKafka(t, "share.coordinator.state.topic.replication.factor=1\nshare.coordinator.state.topic.min.isr=1\n"+
		"share.coordinator.state.topic.num.partitions=3\ngroup.share.min.heartbeat.interval.ms=200\ngroup.share.heartbeat.interval.ms=200\n")
	k.start()
	cli := func(want, command string) {
		t.Helper()
		out, code := sluicetest.Run(t, nil, append(strings.Fields(command), "--bootstrap-server", k.address)...)
		if code != 0 || !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			t.Fatalf("sluice %s: exit %d, want %q in:\n%s", command, code, want, out)
		}
	}
	for _, id := range []string{"workers", "java", "deleted"} {
		cli("", "config set group "+id+" share.auto.offset.reset=earliest share.delivery.count.limit=10")
	}
	cli("", "topic create jobs --partitions 1")
	g := &liveGroups{t: t, address: k.address}
	producer := g.client(kgo.DefaultProduceTopic("jobs"))
	for i := range 6 {
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("job", i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	g.work([]int64{0, 1, 2, 3, 4, 5}, 0, 2)
	k.stop()

	s, sqs := sluicetest.New(t), sluicetest.FreeAddress(t)
	s.Address, s.Args = k.address, []string{"--config", k.properties, "--admin", s.Admin, "--sqs", sqs}
	s.Launch()
	s.WaitReady()
	g.work([]int64{1, 3, 4, 5}, 4)
	cli("total lag 3", "group describe workers")
	out, err := exec.CommandContext(t.Context(), "../reference/kafka", "tool", "console-share-consumer",
		"--bootstrap-server", k.address, "--topic", "jobs", "--group", "java", "--max-messages", "6", "--timeout-ms", "60000").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "job0\njob1\njob2\njob3\njob4\njob5\n") {
		t.Fatalf("Java's share consumer: %v\n%s", err, out)
	}
	cli("jobs 0 6 4", "group reset java --to 4")
	cli("job0 job1", "consume jobs --share-group deleted --max 2")
	cli("deleted", "group delete deleted")
	leaveSavedLease(t, sqs)
	s.Stop()

	k.start()
	g.work([]int64{1, 3, 5}, 1)
	cli("total lag 2", "group describe workers")
	cli("job4 job5", "consume jobs --share-group java --max 2")
	cli("job0", "consume jobs --share-group deleted --max 1")
	cli("held waiting", "consume leased --share-group leased --max 2")
}

// leaveSavedLease fills the queue "leased" with a deleted, a held and a waiting message. The state of
// the held one has a tagged field that Kafka does not know.
func leaveSavedLease(t *testing.T, address string) {
	t.Helper()
	var received struct {
		Messages []struct{ ReceiptHandle string }
	}
	call := func(action, parameters string) {
		t.Helper()
		body := strings.NewReader(`{"QueueUrl": "leased", ` + parameters + "}")
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address, body)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Amz-Target", "AmazonSQS."+action)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(&received); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", action, response.Status, err)
		}
	}
	call("CreateQueue", `"QueueName": "leased"`)
	for _, body := range []string{"deleted", "held", "waiting"} {
		call("SendMessage", `"MessageBody": "`+body+`"`)
	}
	call("ReceiveMessage", `"MaxNumberOfMessages": 2, "VisibilityTimeout": 3600, "WaitTimeSeconds": 20`)
	if len(received.Messages) != 2 {
		t.Fatalf("received %d messages, want 2", len(received.Messages))
	}
	call("DeleteMessage", `"ReceiptHandle": "`+received.Messages[0].ReceiptHandle+`"`)
}

// work expects one fetch of the share group to deliver these offsets, and accepts some of them.
func (g *liveGroups) work(want []int64, accept ...int64) {
	g.t.Helper()
	cl := g.client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(200*time.Millisecond))
	defer cl.Close()
	var got []int64
	sluicetest.Eventually(g.t, time.Minute, func(ctx context.Context) error {
		fetches := cl.PollFetches(ctx)
		for _, r := range fetches.Records() {
			if got = append(got, r.Offset); slices.Contains(accept, r.Offset) {
				r.Ack(kgo.AckAccept)
			} else {
				r.Ack(kgo.AckRelease)
			}
		}
		if got == nil {
			return errors.Join(errors.New("no records"), fetches.Err())
		}
		return nil
	})
	if err := cl.FlushAcks(g.t.Context()); err != nil || !slices.Equal(got, want) {
		g.t.Fatalf("offsets %v, want %v: %v", got, want, err)
	}
}
