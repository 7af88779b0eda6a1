package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
)

// These tests damage node 0, take the next step from the error of its start, and follow it.

// advisedNodes are nodes on disks, whose operator follows the advice in their errors.
type advisedNodes struct{ *brokertest.Separate }

const combined = brokertest.Combined

// advice returns what the pattern captures in the error of starting node 0.
func (n *advisedNodes) advice(pattern string) string {
	n.Helper()
	err := n.TryStartNodes(0)
	found := regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(err))
	if found == nil {
		n.Fatalf("start: %v; want %s", err, pattern)
	}
	return found[1]
}

// run runs a command line from a message, with its placeholders filled in for a node.
func (n *advisedNodes) run(node int, line string) error {
	var properties []byte
	for key, value := range n.Configs[node].Properties {
		properties = fmt.Appendf(properties, "%s=%s\n", key, value)
	}
	file := filepath.Join(n.TempDir(), "server.properties")
	n.Must(os.WriteFile(file, properties, 0o600))
	cmd := newRootCommand()
	cmd.SetArgs(strings.Fields(strings.NewReplacer("FILE", file, " ID", " "+brokertest.ClusterID, `"$(sluice random-uuid)"`, "MkU3OEVBNTcwNTJENDM2Qg").Replace(line)))
	cmd.SetOut(io.Discard)
	return cmd.Execute()
}

const (
	firstCommand = "`sluice (format .*?)`"
	formatLine   = "format --config FILE --cluster-id ID"
)

// withRecord starts a cluster of the given kind, writes one record to all nodes and stops node 0.
func withRecord(t *testing.T, kind string, roles ...string) (n *advisedNodes, dir string) {
	n = &advisedNodes{brokertest.NewSeparate(t, roles...)}
	n.UseDisks()
	for i := range n.Configs {
		c, line := &n.Configs[i], formatLine
		if kind == "dynamic" {
			delete(c.Properties, "controller.quorum.voters")
			c.Properties["controller.quorum.bootstrap.servers"] = "node0:9093,node1:9093,node2:9093"
			line += " -I 0@node0:9093:aaaaaaaaaaaaaaaaaaaaaA,1@node1:9093:bbbbbbbbbbbbbbbbbbbbbA,2@node2:9093:cccccccccccccccccccccA"
		}
		if c.Dev = kind == "dev"; !c.Dev {
			n.Must(n.run(i, line))
		}
	}
	n.StartNodes()
	n.Must(n.Admin.CreateTopic(n.Context(), 1, int16(len(roles)), nil, "t"))
	n.Send("t", "kept")
	n.StopNode(0)
	n.Configs[0].ClusterID = ""
	return n, n.Configs[0].Properties["log.dirs"]
}

func (n *advisedNodes) startsWithTheRecord() {
	n.Helper()
	n.StartNodes(0)
	ctx, cancel := context.WithTimeout(n.Context(), 2*time.Minute)
	defer cancel()
	fetches := n.Client(kgo.SeedBrokers(n.Nodes[0].Address()), kgo.ConsumeTopics("t")).PollFetches(ctx)
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "kept" {
		n.Fatalf("read %v: %v", records, fetches.Err())
	}
}

func eachKind(t *testing.T, kinds string, test func(t *testing.T, kind string)) {
	for kind := range strings.FieldsSeq(kinds) {
		t.Run(kind, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, kind) }) })
	}
}

func TestAdvice_MemberIsNotFormatted(t *testing.T) {
	for name, lost := range map[string]string{"wiped": "", "meta.properties": "/meta.properties"} {
		t.Run(name, func(t *testing.T) {
			eachKind(t, "dev static dynamic", func(t *testing.T, kind string) {
				n, dir := withRecord(t, kind, combined, combined, combined)
				n.Must(os.RemoveAll(dir + lost))
				if kind == "dev" {
					n.advice("start it with `(--cluster-id ID)`")
					n.Configs[0].ClusterID = brokertest.ClusterID
				} else {
					n.Must(n.run(0, n.advice(firstCommand)))
				}
				n.startsWithTheRecord()
			})
		})
	}
}

func TestAdvice_WipedControllerStartsNoSecondQuorum(t *testing.T) {
	eachKind(t, "dynamic", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined, combined, combined)
		n.Must(os.RemoveAll(dir))
		n.Configs[0].Dev, n.Configs[0].ClusterID = true, brokertest.ClusterID // as in a container
		n.Must(n.run(0, n.advice(firstCommand)))
		n.startsWithTheRecord()
	})
}

func TestAdvice_MemberLostItsMetadataLog(t *testing.T) {
	eachKind(t, "dev static dynamic", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined, combined, combined)
		for range 2 { // the first consent must not cover the second loss
			n.Must(os.RemoveAll(dir + "/__cluster_metadata-0"))
			n.Must(n.run(0, formatLine+" -N --ignore-formatted")) // as a container does at every start
			marker := n.advice("create the empty file `(.*?)`")
			if err := n.run(0, formatLine+" -N"); err == nil || !strings.Contains(err.Error(), marker) {
				t.Errorf("format gives other advice: %v", err)
			}
			n.Must(os.WriteFile(marker, nil, 0o600))
			n.startsWithTheRecord()
			n.StopNode(0)
		}
	})
}

func TestAdvice_SingleNodeLostItsMetadataLog(t *testing.T) {
	eachKind(t, "dev static", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined)
		n.Must(os.Rename(dir+"/__cluster_metadata-0", dir+".backup"))
		n.Must(os.Rename(dir+".backup", n.advice(`the metadata log (\S+) is missing.*restore that directory`)))
		n.startsWithTheRecord()
		n.StopNode(0)

		n.Must(os.RemoveAll(dir + "/__cluster_metadata-0"))
		n.Must(os.Rename(n.advice("move `(.*?)` away"), dir+".old"))
		if kind != "dev" {
			n.Must(n.run(0, n.advice(firstCommand)))
		}
		n.StartNodes(0)
	})
}

func TestAdvice_SingleNodeLostMetaProperties(t *testing.T) {
	eachKind(t, "dev static", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined)
		n.Must(os.Remove(dir + "/meta.properties"))
		if kind != "dev" {
			n.Must(n.run(0, n.advice(firstCommand)))
		}
		n.startsWithTheRecord()
	})
}
