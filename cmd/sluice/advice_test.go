package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
)

// These tests damage node 0, take the next step from the error of its start, and follow it.

// advice returns what the pattern captures in the error of starting node 0.
func (n *separateNodes) advice(pattern string) string {
	n.t.Helper()
	var err error
	n.running[0], err = broker.Start(n.context(), n.configs[0])
	found := regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(err))
	if found == nil {
		n.t.Fatalf("start: %v; want %s", err, pattern)
	}
	return found[1]
}

// run runs a command line from a message, with its placeholders filled in for a node.
func (n *separateNodes) run(node int, line string) error {
	var properties []byte
	for key, value := range n.configs[node].Properties {
		properties = fmt.Appendf(properties, "%s=%s\n", key, value)
	}
	file := filepath.Join(n.t.TempDir(), "server.properties")
	n.check(os.WriteFile(file, properties, 0o600))
	cmd := newRootCommand()
	cmd.SetArgs(strings.Fields(strings.NewReplacer("FILE", file, " ID", " "+nodesClusterID, `"$(sluice random-uuid)"`, "MkU3OEVBNTcwNTJENDM2Qg").Replace(line)))
	cmd.SetOut(io.Discard)
	return cmd.Execute()
}

const (
	firstCommand = "`sluice (format .*?)`"
	formatLine   = "format --config FILE --cluster-id ID"
)

// withRecord starts a cluster of the given kind, writes one record to all nodes and stops node 0.
func withRecord(t *testing.T, kind string, roles ...string) (n *separateNodes, dir string) {
	n = newSeparateNodes(t, roles...)
	for i := range n.configs {
		c, line := &n.configs[i], formatLine
		if kind == "dynamic" {
			delete(c.Properties, "controller.quorum.voters")
			c.Properties["controller.quorum.bootstrap.servers"] = "node0:9093,node1:9093,node2:9093"
			line += " -I 0@node0:9093:aaaaaaaaaaaaaaaaaaaaaA,1@node1:9093:bbbbbbbbbbbbbbbbbbbbbA,2@node2:9093:cccccccccccccccccccccA"
		}
		if c.Dev = kind == "dev"; !c.Dev {
			n.check(n.run(i, line))
		}
	}
	n.start()
	c := n.client(0)
	_, err := kadm.NewClient(c).CreateTopic(n.context(), 1, int16(len(roles)), nil, "t")
	n.check(err)
	n.check(c.ProduceSync(n.context(), &kgo.Record{Topic: "t", Value: []byte("kept")}).FirstErr())
	n.stop(0)
	n.configs[0].ClusterID = ""
	return n, n.configs[0].Properties["log.dirs"]
}

func (n *separateNodes) startsWithTheRecord() {
	n.t.Helper()
	n.start(0)
	fetches := n.client(0, kgo.ConsumeTopics("t")).PollFetches(n.context())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "kept" {
		n.t.Fatalf("read %v: %v", records, fetches.Err())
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
				n.check(os.RemoveAll(dir + lost))
				if kind == "dev" {
					n.advice("start it with `(--cluster-id ID)`")
					n.configs[0].ClusterID = nodesClusterID
				} else {
					n.check(n.run(0, n.advice(firstCommand)))
				}
				n.startsWithTheRecord()
			})
		})
	}
}

func TestAdvice_WipedControllerStartsNoSecondQuorum(t *testing.T) {
	eachKind(t, "dynamic", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined, combined, combined)
		n.check(os.RemoveAll(dir))
		n.configs[0].Dev, n.configs[0].ClusterID = true, nodesClusterID // as in a container
		n.check(n.run(0, n.advice(firstCommand)))
		n.startsWithTheRecord()
	})
}

func TestAdvice_MemberLostItsMetadataLog(t *testing.T) {
	eachKind(t, "dev static dynamic", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined, combined, combined)
		for range 2 { // the first consent must not cover the second loss
			n.check(os.RemoveAll(dir + "/__cluster_metadata-0"))
			n.check(n.run(0, formatLine+" -N --ignore-formatted")) // as a container does at every start
			marker := n.advice("create the empty file `(.*?)`")
			if err := n.run(0, formatLine+" -N"); err == nil || !strings.Contains(err.Error(), marker) {
				t.Errorf("format gives other advice: %v", err)
			}
			n.check(os.WriteFile(marker, nil, 0o600))
			n.startsWithTheRecord()
			n.stop(0)
		}
	})
}

func TestAdvice_SingleNodeLostItsMetadataLog(t *testing.T) {
	eachKind(t, "dev static", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined)
		n.check(os.Rename(dir+"/__cluster_metadata-0", dir+".backup"))
		n.check(os.Rename(dir+".backup", n.advice(`the metadata log (\S+) is missing.*restore that directory`)))
		n.startsWithTheRecord()
		n.stop(0)

		n.check(os.RemoveAll(dir + "/__cluster_metadata-0"))
		n.check(os.Rename(n.advice("move `(.*?)` away"), dir+".old"))
		if kind != "dev" {
			n.check(n.run(0, n.advice(firstCommand)))
		}
		n.start(0)
	})
}

func TestAdvice_SingleNodeLostMetaProperties(t *testing.T) {
	eachKind(t, "dev static", func(t *testing.T, kind string) {
		n, dir := withRecord(t, kind, combined)
		n.check(os.Remove(dir + "/meta.properties"))
		if kind != "dev" {
			n.check(n.run(0, n.advice(firstCommand)))
		}
		n.startsWithTheRecord()
	})
}
