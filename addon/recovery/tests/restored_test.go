package tests

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/brokertest"
	"sluice/storage/checkpoint"
)

// restoredMajority is a cluster whose nodes 1 and 2 run from a backup. Node 3 is stopped, and alone
// knows the topic "last" and the later records of "events".
type restoredMajority struct {
	*brokertest.Separate
	backedUp, later []string // the records acknowledged before and after the backup
}

func restoreMajority(t *testing.T) *restoredMajority {
	c := &restoredMajority{Separate: brokertest.NewReplicated(t, brokertest.NewDisks(3))}
	c.StartNodes()
	c.CreateTopic("events", 1)
	c.backedUp = c.WriteKeys(c.Client(), "events", "a", "b")
	c.StopNodes()
	backup := brokertest.CloneDisks(c.Disks)
	c.StartNodes()
	c.CreateTopic("last", 1)
	c.later = slices.Concat(c.WriteKeys(c.Client(), "events", "c"), c.WriteKeys(c.Client(), "last", "d"))
	c.StopNodes()
	copy(c.Disks, backup[:2])
	c.StartNodes(1, 2)
	return c
}

func servedRecords(c *brokertest.Separate) (facts []string) {
	client := c.Client()
	for _, topic := range []string{"events", "last"} {
		for _, r := range brokertest.FetchCommitted(c.Context(), client, topic) {
			facts = append(facts, brokertest.RecordFact(r))
		}
	}
	return facts
}

// metadataFiles returns the segments and snapshots of a node's metadata log.
func metadataFiles(c *brokertest.Separate, id int32) map[string][]byte {
	files := brokertest.ReadDisk(c.T, c.Disk(id), brokertest.DataDir+"/__cluster_metadata-0")
	for name := range files {
		if ext := path.Ext(name); ext != ".log" && ext != ".checkpoint" {
			delete(files, name)
		}
	}
	return files
}

var consentStep = regexp.MustCompile(`create the empty file (\S+)`)

func TestRestoredMajority_EitherStepWorks(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"the leader's", "this node's"} {
		t.Run(keep, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := restoreMajority(t)
				c.electControllerAgain()
				before := metadataFiles(c.Separate, 3)
				var consent string
				for range 2 {
					err := c.TryStartNodes(3)
					step := consentStep.FindStringSubmatch(fmt.Sprint(err))
					if step == nil || !strings.Contains(err.Error(), "To keep "+keep) {
						t.Fatalf("the start ends with %v\n%s", err, c.Warnings())
					}
					consent = step[1]
				}
				after := metadataFiles(c.Separate, 3)
				for name, content := range before {
					if !bytes.Equal(content, after[name]) {
						t.Errorf("%s has changed", name)
					}
				}

				want, discarding := c.backedUp, []int32{3}
				if keep == "this node's" {
					want, discarding = slices.Concat(c.backedUp, c.later), []int32{1, 2}
					c.StopNodes()
				}
				for _, id := range discarding {
					c.Must(checkpoint.WriteFile(c.Disk(id), consent, nil))
					if keep == "the leader's" {
						if err := c.TryStartNodes(id); !strings.Contains(fmt.Sprint(err), "events-0 (up to offset 2), last-0 (up to offset 0)") {
							t.Fatalf("the loss is not named: %v", err)
						}
						c.Must(checkpoint.WriteFile(c.Disk(id), consent, []byte("accept-loss")))
					}
					if err := c.TryStartNodes(3, id); err != nil {
						t.Fatalf("%v\n%s", err, c.Warnings())
					}
				}
				c.everyNodeServes(want)
				c.StopNodes()
				c.StartNodes()
			})
		})
	}
}

// electControllerAgain restarts nodes 1 and 2, which takes their epoch past that of node 3. With the
// later epoch node 3 could win an election, and the other two would be the ones to stop.
func (c *restoredMajority) electControllerAgain() {
	for range 3 {
		c.StopNodes()
		c.StartNodes(1, 2)
	}
}

// Both histories reuse leader epochs, so their logs can differ in a way that no fetch reveals.
func TestRestoredMajority_RecordsOnBothSides(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
		c.StartNodes()
		c.CreateTopic("events", 1)
		want := c.WriteKeys(c.Client(), "events", "a")
		c.StopNodes()
		// Node 3 runs in both histories, so that each goes through the same elections.
		backup := brokertest.CloneDisks(c.Disks)
		c.StartNodes()
		c.CreateTopic("last", 1)
		time.Sleep(10 * time.Second) // for a full ISR
		c.Must(c.Lead(1))
		c.WriteKeys(c.Client(), "events", "discarded")
		c.StopNodes()
		discarded := c.Disk(3)
		c.Disks = backup
		c.StartNodes()
		time.Sleep(10 * time.Second)
		c.Must(c.Lead(1))
		want = slices.Concat(want, c.WriteKeys(c.Client(), "events", "kept", "later"))
		c.StopNodes()

		c.Disks[2] = discarded
		c.Must(checkpoint.WriteFile(discarded, brokertest.DataDir+"/__cluster_metadata-0/discard-diverged", nil))
		c.StartNodes(1, 2)
		if err := c.TryStartNodes(); !strings.Contains(fmt.Sprint(err), "events-0 (up to offset 1)") {
			t.Fatalf("the loss is not named: %v", err)
		}
		c.Must(checkpoint.WriteFile(discarded, brokertest.DataDir+"/__cluster_metadata-0/discard-diverged", []byte("accept-loss")))
		c.StartNodes()
		time.Sleep(40 * time.Second)
		for _, id := range c.IDs() {
			c.Must(c.Lead(id))
			if got := servedRecords(c); !slices.Equal(got, want) {
				t.Errorf("node %d serves %q, want %q", id, got, want)
			}
		}
		if !strings.Contains(c.Warnings(), "kept aside") {
			t.Errorf("the discarded records were not kept:\n%s", c.Warnings())
		}
	})
}
