package upgrade

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The batch is compressed and still exceeds max.message.bytes. The earlier release must load it
// from __consumer_offsets after a roll-back.
func TestReleaseLoadsALargeCommit(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksServices) {
		t.Run(r.revision, func(t *testing.T) {
			const topic, partitions = "noted", 100
			nodes := oneNode(t, current(t))
			node := nodes.Nodes[0]
			node.Args = append(node.Args, setFlags("offset.metadata.max.bytes=30000")...)
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.createTopic(topic, partitions)
			var want kadm.Offsets
			for p := range int32(partitions) {
				var note strings.Builder
				for range 1000 {
					note.WriteString(rand.Text())
				}
				want.Add(kadm.Offset{Topic: topic, Partition: p, At: 1, LeaderEpoch: -1, Metadata: note.String()})
			}
			c.must(c.admin.CommitAllOffsets(t.Context(), "large", want))

			node.Binary = r.binary
			node.Restart()
			c.eventually(func(ctx context.Context) error {
				got, err := c.admin.FetchOffsets(ctx, "large")
				if !maps.EqualFunc(got[topic], want[topic], func(a kadm.OffsetResponse, b kadm.Offset) bool { return a.Metadata == b.Metadata }) {
					return errors.Join(fmt.Errorf("the release has other offsets, for %d partitions", len(got[topic])), err)
				}
				return nil
			})
		})
	}
}
