package tests

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

// TestEveryRouteUnderATopicRefusesARecreatedOne takes the routes from their table, so a new one cannot forget the ID.
func TestEveryRouteUnderATopicRefusesARecreatedOne(t *testing.T) {
	t.Parallel()
	// These create a topic, list several, or only take the context of a schema from one.
	notUnderATopic := []string{"POST topic", "GET live", "GET topics/lags", "GET schema"}
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		create := func() string {
			c.expect(0, "POST topic?topic=t", 200)
			var shown struct{ ID string }
			c.Must(json.Unmarshal(c.fetch("GET", "topic?topic=t", ""), &shown))
			return "topic_id=" + shown.ID
		}
		first := create()
		c.expect(0, "DELETE topic?topic=t&"+first, 200)
		second := create()

		var api struct {
			Paths map[string]map[string]struct{ Parameters []struct{ Name string } }
		}
		c.Must(json.Unmarshal(c.fetch("GET", "../openapi.json", ""), &api))
		checked := 0
		for path, methods := range api.Paths {
			path, isConsole := strings.CutPrefix(path, "/api/v1/console/")
			for method, operation := range methods {
				route := strings.ToUpper(method) + " " + path
				for _, p := range operation.Parameters {
					query := map[string]string{"topic": "?topic=t&", "kind": "?kind=topic&name=t&"}[p.Name]
					if isConsole && query != "" && !slices.Contains(notUnderATopic, route) {
						c.expect(0, route+query+first, 409, "has been deleted")
						checked++
					}
				}
			}
		}
		c.Equal(checked >= 19, "true")

		c.expect(0, "PUT topic/partitions?topic=t&"+second+` {"count":4}`, 200)
		c.expect(0, "PUT configs?kind=topic&name=t&"+second+` {"key":"retention.ms","value":"1d"}`, 200)
		c.expect(0, "POST records/copy?topic=t&"+second+` {"target":"u"}`, 200)
		c.expect(0, "DELETE records?topic=t&"+second, 200)
		c.expect(0, "DELETE topic?topic=t&"+second, 200)
	})
}

func TestANewQueueIgnoresNoField(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 2)
		c.expect(0, `POST queue?queue=q {"max_deliveries":0}`, 400, "at least 1")
		c.expect(0, `POST queue?queue=q {"topic":"t","partitions":3}`, 400, "already exists with 2 partitions")
		c.expect(0, `POST queue?queue=q {"topic":"t","partitions":2,"max_deliveries":1}`, 200)
	})
}

func TestAnEmptyListSaysWhetherACLsMayBeTheCause(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		for _, list := range []string{"GET topics", "GET groups", "GET queues/list", "GET overview"} {
			c.as("alice").expect(1, list, 200, "you are User:alice")
			c.as("admin").expect(1, list, 200, "!you are")
		}
		c.as("alice").expect(1, "GET acls", 403, "you are User:alice")
	})
}

func TestADeletionSparesWhatHasReplacedItsSubject(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		c.SendTo("t", 0, "k:a", "k:b")
		for _, kind := range []struct {
			create           func(n int)
			describe, remove string // the latter with a place for the identity
			others           []string
		}{
			{
				func(n int) { c.expect(0, registration("s", []string{`"int"`, `"string"`}[n]), 200) },
				"subject?subject=s", "DELETE subject?subject=s&permanent=true&%s", []string{"DELETE subject?subject=s&version=1&%s"},
			},
			{
				func(int) { c.expect(0, "POST queue?queue=q", 200) }, "queue?queue=q", "DELETE queue?queue=q&%s",
				[]string{
					"DELETE queue/records?queue=q&%s", `POST queue/redrive?queue=q&%s {"max":1}`, "DELETE queue/letter?queue=q&partition=0&offset=0&%s",
					"POST queue/letter/redrive?queue=q&partition=0&offset=0&%s",
				},
			},
			{func(n int) { c.commit("g", "t", int64(n)) }, "group?group=g", "DELETE group?group=g&%s", nil},
			{
				func(int) { c.expect(0, `PUT user {"user":"u","mechanism":"SCRAM-SHA-256","password":"p"}`, 200) },
				"users", `DELETE user?%s {"user":"u"}`, []string{`PUT user?%s {"user":"u","password":"q"}`},
			},
		} {
			create := func(n int) string {
				kind.create(n)
				settle()
				return "identity=" + regexp.MustCompile(`"identity":"(.+?)"`).FindStringSubmatch(string(c.fetch("GET", kind.describe, "")))[1]
			}
			first := create(0)
			c.expect(0, fmt.Sprintf(kind.remove, first), 200)
			second := create(1)
			for _, request := range append(kind.others, kind.remove) {
				c.expect(0, fmt.Sprintf(request, first), 409, "changed or replaced")
			}
			c.expect(0, fmt.Sprintf(kind.remove, second), 200)
		}

		c.commit("g", "t", 1)
		var preview struct {
			TopicID string `json:"topic_id"`
		}
		c.Must(json.Unmarshal(c.fetch("POST", "group/offsets/preview?group=g", `{"topic":"t","to":"newest"}`), &preview))
		reset := fmt.Sprintf(`PUT group/offsets?group=g {"topic":"t","to":"newest","topic_id":%q}`, preview.TopicID)
		c.expect(0, reset, 200)
		c.expect(0, "DELETE topic?topic=t", 200)
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, reset, 409, "has been deleted")
	})
}

func TestATransferTakesTheListedRecords(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 2)
		c.SendTo("t", 0, "k:a0", "k:a1", "k:a2", "k:a3")
		c.SendTo("t", 1, "k:b0", "k:b1")
		const listed = "?topic=t&listed=1.1_0.0.3"
		c.expect(0, "POST records/export/check"+listed, 200)
		c.expect(0, "GET records/export"+listed, 200, `"a0"`, `"a3"`, `"b1"`, `!"a1"`, `!"a2"`, `!"b0"`)
		c.expect(0, "POST records/copy"+listed+` {"target":"u"}`, 200, `"copied":"3"`, `"deleted":"0"`)
		for _, wrong := range []string{"0", "0.", "0.1.0", "0.1_0.2", "0.-1", "0.1y2p0ij32e8e7", "0.1&text=a", "0.1&covered=0.1", "0" + strings.Repeat(".1", 1001)} {
			c.expect(0, "GET records/export?topic=t&listed="+wrong, 400)
		}
		for _, absent := range []string{"0.3.1", "2.0"} {
			c.expect(0, "GET records/export?topic=t&listed="+absent, 409)
		}

		// Like a record that compaction has removed, an aborted one leaves a gap after the log's start.
		producer := c.kafka(kgo.TransactionalID("tx"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		c.Must(producer.BeginTransaction())
		c.send(producer, "t", "a4")
		c.Must(producer.EndTransaction(c.Context(), kgo.TryAbort))
		settle()
		c.SendTo("t", 0, "k:a6")
		const gap = "?topic=t&listed=0.3.1.2"
		c.expect(0, "POST records/export/check"+gap, 409, "Offset 4 of partition 0")
		c.expect(0, "GET records/export"+gap, 409, "Offset 4 of partition 0")
		c.expect(0, "GET records/export"+gap+"&skip_failures=true", 200, `"a3"`, `"a6"`, `!"a4"`)
		c.expect(0, "GET records/export"+gap+"&uncommitted=true", 200, `"a4"`)
		c.expect(0, "POST records/copy"+gap+` {"target":"v"}`, 200, `"copied":"2"`, `"deleted":"1"`)
	})
}

func TestAPeekAtADeniedTopicFails(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.expect(1, "POST queue?queue=q", 200)
		admin.grant("alice", "GROUP", "q", "ALL")
		alice.expect(1, "GET queue/records?queue=q", 403)
		admin.grant("alice", "TOPIC", "q", "READ")
		alice.expect(1, "GET queue/records?queue=q", 200)
	})
}
