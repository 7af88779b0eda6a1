package controller

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/storage/vfs"
)

// TestStep drives a controller manually. Work happens only in Step, and calls after Close fail
// immediately.
func TestStep(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	registerInPlace(t, c)
	var created kmsg.Response
	var described *kmsg.DescribeQuorumResponse
	c.Begin(createTopic("t", 1), func(r kmsg.Response, err error) {
		if err != nil {
			t.Error(err)
		}
		created = r
	})
	if err := c.Answer(describeQuorum(), "CONTROLLER", func(r kmsg.Response) { described = r.(*kmsg.DescribeQuorumResponse) }); err != nil {
		t.Fatal(err)
	}
	if created != nil || described != nil {
		t.Fatal("answered before Step")
	}
	nextMs, err := c.Step()
	if err != nil || created == nil || described == nil || described.Topics[0].Partitions[0].LeaderID != 1 || names(c.Image()) != "t" {
		t.Fatalf("%+v, %+v, %v", created, described, err)
	}
	if nextMs != math.MaxInt64 {
		t.Errorf("something to do at %d, in a quorum of one that is idle", nextMs)
	}
	if c.Resign() {
		t.Error("a quorum of one has nobody to resign for")
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	c.Begin(createTopic("u", 1), func(_ kmsg.Response, err error) {
		if err == nil {
			t.Error("taken after Close")
		}
		created = nil
	})
	if created != nil {
		t.Error("not refused at once")
	}
}

// Kafka's Java client throws on an endpoint without a listener name.
func TestDescribeQuorum_VoterWithoutAListener(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	c, err := Open(options(t, fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var described *kmsg.DescribeQuorumResponse
	if err := c.Answer(describeQuorum(), "CONTROLLER", func(r kmsg.Response) { described = r.(*kmsg.DescribeQuorumResponse) }); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Step(); err != nil {
		t.Fatal(err)
	}
	if len(described.Nodes) != 1 || len(described.Nodes[0].Listeners) != 0 {
		t.Errorf("nodes %+v, want one without listeners", described.Nodes)
	}
}
