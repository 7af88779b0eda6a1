package upgrade

// Format version 6 marks a restore and an SQS queue that are not finished. A kill cannot be timed to
// leave those marks, so these tests undo the release's last step, and check that the release sees the mark.

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestReleaseLeavesAnUnfinishedRestore(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksUnfinishedMarks) {
		t.Run(r.revision, func(t *testing.T) {
			nodes := oneNode(t, r)
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.writeTiered()
			c.awaitBackup("before-the-deletion")
			deleted, err := c.admin.DeleteTopic(t.Context(), tieredTopic)
			c.must(err)
			c.awaitBackup("after-the-deletion")
			c.recoverWith(tieredTopic, "--accept-loss")

			generation := filepath.Dir(c.history()[0].Key)
			mark := filepath.Join(nodes.bucketDir(), generation, "undeleting", base64.RawURLEncoding.EncodeToString(deleted.ID[:]))
			c.must(os.MkdirAll(filepath.Dir(mark), 0o700), os.WriteFile(mark, []byte("\n"), 0o600))
			wantUnfinished := func() {
				t.Helper()
				_, err := c.tryCLI(t.Context(), "recover", "--admin", nodes.Nodes[0].Admin)
				if err == nil || !strings.Contains(err.Error(), "has not finished") {
					t.Fatalf("recover does not see the mark: %v", err)
				}
			}
			wantUnfinished()

			nodes.upgrade(t, syscall.SIGTERM)
			wantUnfinished()
			c.cli("restore", tieredTopic, "--admin", nodes.Nodes[0].Admin)
			c.cli("recover", "--admin", nodes.Nodes[0].Admin)
			connect(t, nodes).wantCommitted(tieredTopic, tieredRecords) // a client remembers the deleted topic
		})
	}
}

// unfinishedQueue leaves an SQS queue that has its attributes, and is not enabled.
func unfinishedQueue(c *cluster) func() {
	const name = "unfinished"
	c.sqs(0, "CreateQueue", name, object{})
	c.cli("config", "delete", "group", name, "sluice.share.queue.enable")
	c.createTopic("after-the-queue", 1) // A broker that knows it has seen that change.
	if listed := c.sqs(0, "ListQueues", name, object{}); strings.Contains(listed, name) {
		c.t.Fatalf("the release takes the queue for finished: %s", listed)
	}
	return func() {
		c.sqs(0, "CreateQueue", name, object{})
		c.sqs(0, "SendMessage", name, object{"MessageBody": "first"})
		c.take(0, name, "first")
	}
}
