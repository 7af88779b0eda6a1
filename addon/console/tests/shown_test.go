package tests

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"sluice/broker"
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
