package tests

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"sluice/broker"
	"sluice/broker/brokertest"
)

const (
	personV1 = `{"type":"record","name":"Person","fields":[{"name":"name","type":"string"}]}`
	personV2 = `{"type":"record","name":"Person","fields":[{"name":"name","type":"string"},{"name":"age","type":"long","default":0}]}`
)

func registration(subject, text string) string {
	return fmt.Sprintf(`POST subject?subject=%s {"type":"AVRO","text":%q}`, subject, text)
}

func encoded(topic, document, choice string) string {
	return fmt.Sprintf(`POST record?topic=%s {"value":{"base64":%q},"value_schema":{%s}}`, topic, base64.StdEncoding.EncodeToString([]byte(document)), choice)
}

func TestSchemaRecords(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.expect(0, "GET settings", 200, `"registry":"built-in"`)
		c.expect(0, "POST queue?queue=t", 200)
		c.expect(0, registration("t-value", personV1), 200, `"id":1`)
		c.expect(0, registration("t-value", personV2), 200, `"id":2`)
		c.expect(0, registration("t-value", strings.Replace(personV1, "string", "int", 1)), 409, "name")
		c.expect(0, registration("t-value", "{"), 400)
		c.expect(0, "GET schemas", 200, `"subject":"t-value","version":2,"id":2`)
		c.expect(0, "GET subject?subject=t-value", 200, `"compatibility":"BACKWARD"`, `"versions":[1,2]`, `"against":{"subject":"t-value","version":1`)
		c.expect(0, "GET subject?subject=t-value&version=1", 200, `"against":null`)
		c.expect(0, "GET schema?id=2", 200, "age")
		for _, line := range []string{"GET subject?subject=missing", "GET subject?subject=t-value&version=9", "GET schema?id=9", encoded("t", "{}", `"subject":"missing"`)} {
			c.expect(0, line, 404)
		}

		c.expect(0, encoded("t", `{"name":"Al"}`, `"id":1`), 200, `"base64":"AAAAAAEEQWw="`)
		c.expect(0, encoded("t", `{"name":"Zoë","age":9007199254740993}`, ""), 200, `"schema_id":2`)
		c.expect(0, encoded("t", `{"name":1}`, ""), 400, "Cannot encode the value")
		c.expect(0, "GET record?topic=t&offset=1", 200, `9007199254740993`, `"format":"Avro"`)
		filter := "&column=.value.name&filter=" + url.QueryEscape(".value.age > 1")
		c.expect(0, "POST records/search?topic=t"+filter, 200, `"columns":["Zoë"]`, `!"offset":"0"`)
		c.expect(0, "GET queue/records?queue=t"+filter, 200, `"columns":["Zoë"]`, `!"offset":"0"`)
		c.expect(0, "GET records/export?topic=t&text=%22age%22", 200, `"offset":1`, `!"offset":0`)

		c.expect(0, `POST record?topic=t {"key":{"base64":"AAAAAAAAAAc="},"value":{"base64":"AAAAAAH/"}}`, 200) // an Int64, and a damaged value
		c.expect(0, "POST records/search?topic=t&from=offset&at=2", 200, `"size":8},"value":{"base64":"AAAAAAH/","size":6,"problem":`)
		c.expect(0, "POST records/search?topic=t&text=zo", 200, "could not be decoded, such as offset 2")
		for _, query := range []string{"text=zo", "filter=" + url.QueryEscape(`.value.name? == "Zoë"`)} {
			c.expect(0, "GET records/export?topic=t&"+query, 400, "t-0 offset 2 may match")
			c.expect(0, "GET records/export?topic=t&skip_failures=true&"+query, 200, `"offset":1`, `!"offset":2`)
			c.expect(0, "POST records/copy?topic=t&"+query+` {"target":"found"}`, 200, `"failed":"1"`)
		}
		c.expect(0, `POST records/copy?topic=t&filter=.value.name==1 {"target":"found"}`, 200, `"failed":"1"`) // once, although the filter fails too
		for _, query := range []string{"text=zo&in=headers", "filter=.offset==1", "key=other"} {               // the value is not needed
			c.expect(0, "GET records/export?topic=t&"+query, 200)
		}
		c.expect(0, `POST record?topic=t {"key":{"base64":"AAAAAGMAAAA="}}`, 200) // a Long that begins like the ID 99
		c.expect(0, "POST records/search?topic=t&from=offset&at=3", 200, `"offset":"3"`, "!problem")
		c.expect(0, "GET records/export?topic=t&key=other", 200)
		c.expect(0, `POST record?topic=t {"key":{"base64":"AAAAAAH/"}}`, 200) // a damaged key
		c.expect(0, "GET records/export?topic=t&key=other", 400, "offset 4 may match, but its key")
		c.expect(0, "GET records/export?topic=t&key_hex=00", 200)
	})
}

func TestSchemasFollowTheTopicsContext(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":1,"configs":{"confluent.schema.validation.context.name":".prod"}}`, 200)
		c.expect(0, registration("t-value", personV1), 200, `"id":1`)
		c.expect(0, registration(":.prod:t-value", personV2), 200, `"id":1`)
		c.expect(0, "GET schema?id=1&subject=t-value&topic=t", 200, "age")
		c.expect(0, "GET topic/schemas?topic=t", 200, `"context":":.prod:"`)
		for _, choice := range []string{"", `"id":1`} {
			c.expect(0, encoded("t", `{"name":"Al","age":1}`, choice), 200, `"base64":"AAAAAAEEQWwC"`)
		}
	})
}

func TestSubjectChanges(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.expect(0, registration("s", personV1), 200)
		c.expect(0, `PUT subject/compatibility?subject=s {"level":"NONE"}`, 200)
		c.expect(0, `POST subject?subject=s {"type":"PROTOBUF","text":"syntax = \"proto3\"; message A {} message B {}"}`, 200)
		c.expect(0, "GET subject?subject=s", 200, `"compatibility":"NONE","inherited":false`, `"messages":["A","B"]`)
		for _, line := range []string{
			`PUT subject/compatibility?subject=s {}`, `PUT subject/compatibility {"level":"NONE"}`, "DELETE subject", "DELETE subject?subject=s&version=0",
		} {
			c.expect(0, line, 400)
		}
		c.expect(0, `PUT subject/compatibility?subject=s {"level":"DEFAULT"}`, 200)
		c.expect(0, "DELETE subject?subject=s&version=2", 200, `"versions":[2]`)
		c.expect(0, "GET subject?subject=s", 200, `"compatibility":"BACKWARD","inherited":true`, `"versions":[1]`)
		c.expect(0, "GET schema?id=2", 200)
		c.expect(0, "DELETE subject?subject=s&permanent=true", 200)
		c.expect(0, "GET schema?id=2", 404)
	})
}

func TestNumericKeys(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":20}`, 200)
		keys := []string{"AAAAAAAAACo=", "AAAAKg==", "NDI="} // 42 as a Long, an Integer and text
		for _, key := range keys {
			c.expect(0, `POST record?topic=t {"key":{"base64":"`+key+`"}}`, 200)
		}
		c.expect(0, "POST records/search?topic=t&key=42", 200, keys...)
		c.expect(0, "POST records/search?topic=t&key=042", 200, `"records":[]`)
		c.expect(0, "POST records/search?topic=t&key=4294967338", 200, `"records":[]`) // 2^32 + 42
		c.expect(0, "POST records/search?topic=t&key_hex=3432", 200, keys[2], "!"+keys[0])
	})
}

func TestSchemasRespectACLs(t *testing.T) {
	t.Parallel()
	withRegistry := func(s *brokertest.Separate) {
		secured(s)
		s.Configs[1].SchemaRegistry, s.Configs[2].SchemaRegistry = "localhost:0", "localhost:0"
	}
	withCluster(t, withRegistry, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.expect(1, "POST topic?topic=t", 200)
		admin.expect(1, registration("hidden-value", personV1), 200)
		admin.expect(2, encoded("t", `{"name":"Al"}`, `"id":1`), 200)
		admin.grant("alice", "TOPIC", "t", "READ")
		alice.expect(2, "GET schemas", 200, "!hidden")
		for _, line := range []string{"GET subject?subject=hidden-value", "GET schema?id=1", registration("t-value", personV1),
			"DELETE subject?subject=hidden-value", `PUT subject/compatibility?subject=hidden-value {"level":"NONE"}`} {
			alice.expect(2, line, 403)
		}
		alice.expect(2, "POST records/search?topic=t", 200, `"problem":`, `!\"name\"`)
		admin.expect(2, "POST records/search?topic=t", 200, `\"name\"`)
	})
}

func TestWithoutARegistry(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, "GET settings", 200, `"registry":""`)
		for _, line := range []string{"GET schemas", registration("s", personV1), encoded("t", "{}", "")} {
			c.expect(0, line, 404, "no schema registry")
		}
	})
}

func TestExternalRegistry(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "node" || password != "a:b" || r.URL.Path != "/prefix/schemas/ids/1" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"schema":%q}`, personV1)
	}))
	defer registry.Close()
	config := broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0", Overrides: map[string]string{
		"sluice.console.schema.registry.url": strings.Replace(registry.URL, "//", "//node:secret@", 1), "sluice.console.schema.registry.user.info": "node:a:b",
	}}
	if _, err := broker.Start(t.Context(), config); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("a URL with a password: %v", err)
	}
	config.Overrides["sluice.console.schema.registry.url"] = registry.URL + "/prefix"
	node := brokertest.StartOnLoopback(t, 1, config).Nodes[0]
	for _, step := range []struct {
		line, want string
		status     int
	}{
		{"POST topic?topic=t", "", 200},
		{encoded("t", `{"name":"Al"}`, `"id":1`), `"format":"Avro"`, 200},
		{"GET schemas", "401", 503}, // not 401, which would log the user out
		{registration("s", personV1), "external", 403},
		{"DELETE subject?subject=s", "external", 403},
		{`PUT subject/compatibility?subject=s {"level":"NONE"}`, "external", 403},
	} {
		parts := strings.SplitN(step.line+" ", " ", 3)
		request, _ := http.NewRequest(parts[0], "http://"+node.AdminAddress()+"/api/v1/console/"+parts[1], strings.NewReader(parts[2]))
		response, err := registry.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		response.Body.Close()
		if response.StatusCode != step.status || !strings.Contains(string(body), step.want) {
			t.Errorf("%s: %d %s", step.line, response.StatusCode, body)
		}
	}
}

func TestSample_NeedsTheRightToSeeTheSchema(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.expect(1, "POST topic?topic=t", 200)
		admin.expect(1, "POST record/sample?topic=t {}", 404)
		admin.expect(1, upload("person.avsc", []byte(personV1), ""), 200)
		admin.grant("alice", "TOPIC", "t", "DESCRIBE")
		alice.expect(1, "POST record/sample?topic=t {}", 403)
		admin.grant("alice", "TOPIC", "t", "DESCRIBE_CONFIGS")
		alice.expect(1, "POST record/sample?topic=t {}", 200, `{\"name\":\"`)
	})
}
