package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker"
	"sluice/broker/brokertest"
)

// No command joins a streams group, so a script cannot test this.
func TestGroupCommandsOnAStreamsGroup(t *testing.T) {
	b := brokertest.StartOnLoopback(t, 1, broker.Config{}).Nodes[0]
	run := func(line, want string) {
		t.Helper()
		var out strings.Builder
		cmd := newRootCommand()
		cmd.SetArgs(append(strings.Fields(line), "-b", b.Address()))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		if err := cmd.Execute(); !regexp.MustCompile(want).MatchString(fmt.Sprint(out.String(), err)) {
			t.Fatalf("%s: %v, want %s\n%s", line, err, want, &out)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	beat := func(req *kmsg.StreamsGroupHeartbeatRequest) {
		t.Helper()
		resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		if err != nil || resp.ErrorCode != 0 {
			t.Fatal(err, kerr.ErrorForCode(resp.ErrorCode))
		}
	}

	run("produce words one two", "2 records")
	run("group reset app --to 1 --topic words", `words +0 +- +1`) // waits for the coordinator
	none := []kmsg.TaskIDs{}
	beat(&kmsg.StreamsGroupHeartbeatRequest{
		Group: "app", MemberID: "a", RebalanceTimeoutMillis: 60_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"words"}}},
		},
	})
	run("group list", `app +Stable +streams`)
	run("group describe app", `(?s)1 member .*total lag 1.*words +0 +1 +2 +1 +kgo`)
	run("group reset app --to end", "while it has 1 member")
	run("group delete app", "while it has members")
	run("group delete app --topic words", "GROUP_SUBSCRIBED_TO_TOPIC")

	beat(&kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "a", MemberEpoch: -1})
	run("group reset app --to end", `words +0 +1 +2`)
	run("group list", `app +Empty +streams`)
	run("group delete app", "deleted app")
	run("group describe app", "does not exist")
}
