package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/compat-tests/sluicetest"
)

// deleteFromBucket deletes the topic. None of its objects may stay, not even those of interrupted uploads.
func (n *trial) deleteFromBucket(t *testing.T, bucket string) {
	t.Helper()
	if _, err := kadm.NewClient(n.client).DeleteTopic(t.Context(), topic); err != nil {
		t.Fatal(err)
	}
	sluicetest.Eventually(t, 3*progressLimit, func(context.Context) error {
		if left := topicObjects(t, bucket); len(left) > 0 {
			return fmt.Errorf("the deleted topic still has %d objects, such as %s", len(left), left[0])
		}
		return nil
	})
}

func bucketHarms(s3 *sluicetest.S3) []harm {
	return []harm{
		{"kill the bucket and a leader", func(n *nemesis, t *testing.T) {
			s3.Kill()
			n.observe(t, "the bucket refused connections", failsWith(syscall.ECONNREFUSED, s3.Endpoint+"/status"))
			n.kill(t, n.leader(t))
			s3.Launch()
			n.WaitReady() // the start waits some seconds for the bucket, and a SIGTERM would abort it
		}},
		{"pause the bucket, kill a leader", func(n *nemesis, t *testing.T) {
			s3.Pause()
			n.observe(t, "the bucket did not respond", failsWith(context.DeadlineExceeded, s3.Endpoint+"/status"))
			n.wait(500, 5000) // its requests take effect late
			n.kill(t, n.leader(t))
			n.wait(0, 2000)
			s3.Resume()
		}},
		{"delete a leader's replica", func(n *nemesis, t *testing.T) {
			n.awaitSync(t)
			n.awaitOffload(t)
			victim := n.leader(t)[0]
			n.crash(t, victim)
			replicas, err := filepath.Glob(filepath.Join(victim.DataDir, topic+"-[0-9]"))
			if err != nil || len(replicas) == 0 {
				t.Fatalf("the leader has no replica to delete: %v", err)
			}
			for _, replica := range replicas {
				if err := os.RemoveAll(replica); err != nil {
					t.Fatal(err)
				}
			}
			victim.Launch()
			victim.WaitReady()
			n.awaitSync(t)
			n.observe(t, "a deleted replica was copied again", func(context.Context) error {
				_, err := os.Stat(replicas[0])
				return err
			})
		}},
	}
}

// awaitOffload waits until the leaders have deleted their local copies of all present records.
func (n *trial) awaitOffload(t *testing.T) {
	t.Helper()
	admin := kadm.NewClient(n.client)
	var ends kadm.ListedOffsets
	sluicetest.Eventually(t, progressLimit, func(ctx context.Context) (err error) {
		ends, err = admin.ListEndOffsets(ctx, topic)
		return errors.Join(err, ends.Error())
	})
	sluicetest.Eventually(t, 2*progressLimit, func(ctx context.Context) error {
		starts, err := admin.ListLocalLogStartOffsets(ctx, topic)
		for partition, end := range ends[topic] {
			if start := starts[topic][partition]; start.Offset < end.Offset {
				return fmt.Errorf("partition %d is local from %d, not %d: %w", partition, start.Offset, end.Offset, errors.Join(err, start.Err))
			}
		}
		return err
	})
}

func topicObjects(t *testing.T, bucket string) (keys []string) {
	t.Helper()
	for o, err := range sluicetest.OpenStore(t, bucket).List(t.Context(), topic+"-") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, o.Key)
	}
	return keys
}
