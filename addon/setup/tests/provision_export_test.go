package tests

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/addon/setup/provision"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/access"
	"sluice/client/queue"
	"sluice/internal/auth/acl"
)

var exportSeeds = flag.Uint64("export-seeds", 3, "how many random clusters to export and apply")

// startServing starts a broker with a registry and SQS that anyone may use.
func startServing(t *testing.T) *provisioned {
	c := brokertest.Start(t, 1, broker.Config{SchemaRegistry: "localhost:0", SQS: "localhost:0", Overrides: configOf("").Overrides})
	registry, err := schemas.New(schemas.Options{URL: c.Nodes[0].SchemaRegistryURL(), HTTP: c.HTTP()})
	c.Must(err)
	return &provisioned{Cluster: c, registry: registry}
}

type object = map[string]any

func (w *provisioned) send(method, address string, body any, headers ...string) string {
	text, _ := json.Marshal(body)
	request, err := http.NewRequest(method, address, strings.NewReader(string(text)))
	w.Must(err)
	for pair := range slices.Chunk(headers, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	response, err := w.HTTP().Do(request)
	w.Must(err)
	defer response.Body.Close()
	text, err = io.ReadAll(response.Body)
	w.Must(err)
	return string(text)
}

func (w *provisioned) ask(method, path string, body any) string {
	return w.send(method, w.Nodes[0].SchemaRegistryURL()+path, body, "Content-Type", "application/json")
}

func (w *provisioned) sqs(action string, body object) string {
	return w.send("POST", "http://"+w.Nodes[0].SQSAddress(), body, "Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+action)
}

var (
	someSubjects = []string{"a-value", "z", "null", "m/ü 😀", ":.ctx:a-value", ":.ctx:z"}
	someScopes   = append([]string{"", ":.ctx:", ":.__GLOBAL:", "no-versions"}, someSubjects...)
	someNames    = []string{"n1", "n2", "no", "007"}
	someUsers    = []string{"app-1", "app_1", "App.1", "app-1-2"}
	someTexts    = []string{"x", "true", " a: b #", "😀\u00a0", "'\"", "1e3"}
)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// changeRegistry makes one random request, which the registry may refuse.
func (w *provisioned) changeRegistry(r *rand.Rand) {
	subject, scope := url.PathEscape(pick(r, someSubjects...)), url.PathEscape(pick(r, someScopes...))
	switch n := r.IntN(20); {
	case n < 7:
		body := object{"schema": fmt.Sprintf(`{"type":"enum","name":"E","doc":%q,"symbols":["A"%s]}`, pick(r, "x", "😀: y"), pick(r, "", `,"B"`, `,"B","C"`))}
		if n == 0 {
			body["metadata"] = object{"properties": object{"owner": pick(r, someTexts...)}}
		}
		w.ask("POST", "/subjects/"+subject+"/versions", body)
	case n < 10:
		references := []object{{"name": "E", "subject": pick(r, someSubjects[:4]...), "version": 1 + r.IntN(2)}}
		w.ask("POST", "/subjects/"+subject+"/versions", object{"schema": pick(r, `["E"]`, `["E","null"]`), "references": references})
	case n < 11:
		w.ask("POST", "/subjects/"+subject+"/versions", object{"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message M { int64 a = 1; }`})
	case n < 14:
		w.ask("DELETE", "/subjects/"+subject+pick(r, "", "/versions/1", "/versions/2", "/versions/latest", "/versions/1?permanent=true"), nil)
	case n < 19:
		w.ask("PUT", "/config/"+scope, pick(r, object{"compatibility": "NONE"}, object{"compatibility": pick(r, schemas.Levels()...)},
			object{"normalize": true}, object{"compatibilityGroup": pick(r, someTexts...)}))
		if scope == "no-versions" {
			w.ask("PUT", "/config/"+scope, object{"alias": "z"})
		}
	default:
		w.ask("PUT", "/mode/"+subject, object{"mode": pick(r, "READONLY", "READWRITE")})
	}
}

// changeCluster makes one random change, which the cluster may refuse.
func (w *provisioned) changeCluster(r *rand.Rand) {
	ctx, name, other := w.Context(), pick(r, someNames...), pick(r, someNames...)
	set := func(kind kmsg.ConfigResourceType, name string, configs ...string) {
		key, value, _ := strings.Cut(pick(r, configs...), "=")
		change := client.ConfigChange{Name: key, Value: &value}
		if r.IntN(4) == 0 {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		_ = client.AlterConfigs(ctx, w.Kafka, kind, name, change)
	}
	switch r.IntN(14) {
	case 0:
		_, _ = kadm.NewClient(w.Kafka).CreateTopic(ctx, 1+r.Int32N(3), 1, nil, pick(r, "t", name))
	case 1, 2:
		set(kmsg.ConfigResourceTypeTopic, pick(r, "t", "q"+name, "dlq.q"+name, name), "retention.ms=99999999999", "message.timestamp.type=CreateTime", "min.cleanable.dirty.ratio=0.25")
	case 3:
		set(kmsg.ConfigResourceTypeBroker, pick(r, "", "1"), "log.retention.ms=-1", "message.max.bytes=2000000", "log.cleanup.policy=delete,compact")
	case 4:
		set(kmsg.ConfigResourceTypeGroupConfig, pick(r, pick(r, "x", "true", "a: b #", "😀", "'\"", "1e3"), "q"+name), "share.auto.offset.reset=latest", "consumer.session.timeout.ms=50000")
	case 5:
		set(kmsg.ConfigResourceTypeClientMetrics, name, "interval.ms=60000", "metrics=org.apache.kafka.,io.")
	case 6, 7:
		spec := queue.Spec{Name: "q" + name, Topic: pick(r, "", "", "t"), FIFO: r.IntN(2) == 0, DeleteOnAck: r.IntN(4) == 0, NoDeadLetters: r.IntN(4) == 0,
			Backoff: pick(r, 0, time.Second), Lock: pick(r, 0, 5*time.Second, 30*time.Second), DeadLetterTopic: pick(r, "", "", "dlq."+other)}
		_, _ = queue.NewClient(w.Kafka).Create(ctx, spec)
	case 8, 9:
		w.sqs("CreateQueue", object{"QueueName": other})
		policy := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":3}`, regexp.MustCompile(`arn:[^"]*`).FindString(w.attributes(other)))
		w.sqs("CreateQueue", object{"QueueName": name, "tags": object{"k": pick(r, someTexts...)}, "Attributes": object{"VisibilityTimeout": "7"}})
		w.sqs("SetQueueAttributes", object{"QueueUrl": w.queueURL(name), "Attributes": object{"RedrivePolicy": policy}})
	case 10:
		w.sqs("DeleteQueue", object{"QueueUrl": w.queueURL(name)})
	case 11:
		w.Must(access.SetCredential(ctx, w.Kafka, access.Credential{User: pick(r, someUsers...), Mechanism: kadm.ScramSha512, Iterations: 4096 + r.Int32N(2)}, "p"))
	case 12:
		on := pick(r, access.Resource{Type: acl.Topic, Name: pick(r, "x", "true", "1e3")}, access.Resource{Type: acl.Group, Name: pick(r, "true", "a:#", "😀", "'\"")})
		w.Must(access.CreateACLs(ctx, w.Kafka, []acl.Binding{{Type: on.Type, Pattern: pick(r, acl.Literal, acl.Prefixed), Name: on.Name,
			Principal: "User:" + pick(r, "a", "CN=a:b"), Host: "*", Operation: pick(r, acl.Read, acl.All), Permission: pick(r, acl.Allow, acl.Deny)}}))
	default:
		entity := access.Entity{pick(r, "user", "client-id"): pick(r, nil, &name)}
		w.Must(access.AlterQuotas(ctx, w.Kafka, entity, map[string]float64{pick(r, "producer_byte_rate", "request_percentage"): float64(1e6 + r.IntN(9))}, nil))
	}
	w.Converge()
}

func (w *provisioned) queueURL(name string) string {
	return "http://" + w.Nodes[0].SQSAddress() + "/000000000000/" + name
}

func (w *provisioned) attributes(name string) string {
	return w.sqs("GetQueueAttributes", object{"QueueUrl": w.queueURL(name), "AttributeNames": []string{"All"}})
}

// observe asks a cluster about everything that the random changes touch, without package provision.
func (w *provisioned) observe() string {
	w.Converge()
	ctx, admin := w.Context(), kadm.NewClient(w.Kafka)
	lines := strings.Split(regexp.MustCompile(`"ts":\d+`).ReplaceAllString(w.ask("GET", "/schemas?deleted=true", nil), ""), `{"subject"`)
	for _, scope := range someScopes {
		lines = append(lines, scope+w.ask("GET", "/config/"+url.PathEscape(scope), nil)+w.ask("GET", "/mode/"+url.PathEscape(scope), nil))
	}
	listed, err := new(kmsg.ListConfigResourcesRequest).RequestWith(ctx, w.Kafka)
	w.Must(err)
	for _, resource := range append(listed.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Type: int8(kmsg.ConfigResourceTypeBroker)}) {
		request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceType(resource.Type), ResourceName: resource.Name}}}
		described, err := request.RequestWith(ctx, w.Kafka)
		w.Must(err)
		for _, c := range described.Resources[0].Configs {
			if !strings.HasPrefix(resource.Name, "_") && c.Source != kmsg.ConfigSourceDefaultConfig && c.Source != kmsg.ConfigSourceStaticBrokerConfig {
				lines = append(lines, fmt.Sprintln(resource.Type, resource.Name, c.Name, client.Text(c.Value), c.Source))
			}
		}
	}
	topics, err := admin.ListTopics(ctx)
	w.Must(err)
	for name, t := range topics {
		if !strings.HasPrefix(name, "_") {
			lines = append(lines, fmt.Sprintln("topic", name, len(t.Partitions)))
		}
	}
	queues, err := queue.NewClient(w.Kafka).List(ctx)
	w.Must(err)
	for _, q := range queues {
		lines = append(lines, fmt.Sprintln("queue", q.Name, q.Topics, q.DeadLetterTopic, q.Error, w.attributes(q.Name)))
	}
	users, usersErr := access.ListCredentials(ctx, w.Kafka)
	acls, aclsErr := access.DescribeACLs(ctx, w.Kafka, acl.Everything())
	quotas, quotasErr := access.DescribeQuotas(ctx, w.Kafka, access.QuotaFilter{})
	w.Must(errors.Join(usersErr, aclsErr, quotasErr))
	lines = append(lines, fmt.Sprintln(users, acls))
	for _, q := range quotas {
		lines = append(lines, fmt.Sprintln(q.Entity.String(), q.Quotas))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// Whatever has happened to a cluster, its export gives an empty one the same state, and changes neither again.
func TestExport_ThenApplyGivesTheSameCluster(t *testing.T) {
	t.Parallel()
	for seed := range *exportSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, source, target := rand.New(rand.NewPCG(seed, 0)), startServing(t), startServing(t)
				for range 40 {
					source.changeRegistry(r)
					source.changeCluster(r)
				}
				exported := source.export()
				defer func() {
					if t.Failed() {
						t.Log(exported)
					}
				}()
				target.apply(exported)
				target.equal(target.observe(), source.observe())
				target.wantNoChange(exported)
				source.wantNoChange(exported)
				variables := regexp.MustCompile(`PASSWORD_\w+`).FindAllString(exported, -1)
				source.equal(fmt.Sprint(slices.Compact(slices.Sorted(slices.Values(variables)))), fmt.Sprint(slices.Sorted(slices.Values(variables))))
			})
		})
	}
}

// A copy that is repeated while the source changes ends with the source's versions, and leaves no mode behind.
func TestImport_FollowsARegistry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, source, target := rand.New(rand.NewPCG(1, 0)), startServing(t), startServing(t)
		for range 10 {
			for range 8 {
				source.changeRegistry(r)
			}
			contents, err := source.registry.Contents(t.Context())
			source.Must(err)
			lacking, err := target.registry.Lacking(t.Context(), contents.Versions)
			target.Must(err)
			target.Must(target.registry.Import(t.Context(), lacking))
			lacking, err = target.registry.Lacking(t.Context(), contents.Versions)
			source.equal(fmt.Sprint(len(lacking), err), "0 <nil>")
		}
		contents, err := source.registry.Contents(t.Context())
		source.Must(err)
		for _, v := range contents.Versions {
			path := fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(v.Subject), v.Version)
			timeless := regexp.MustCompile(`"ts":\d+`)
			target.equal(timeless.ReplaceAllString(target.ask("GET", path, nil), ""), timeless.ReplaceAllString(source.ask("GET", path, nil), ""))
			target.Contains(target.ask("GET", "/mode/"+url.PathEscape(v.Subject), nil), "40409")
		}
	})
}

func TestExport_NamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.CreateTopic("__heartbeat", 1)
		w.CreateTopic("t", 1, "leader.replication.throttled.replicas=0:1")
		w.Must(client.AlterConfigs(t.Context(), w.Kafka, kmsg.ConfigResourceTypeGroupConfig, "g ", client.ConfigChange{Name: "share.auto.offset.reset", Value: new("latest")}))
		otherType := acl.Binding{Type: acl.Group, Pattern: acl.Literal, Name: "g", Principal: "Role:a", Host: "*", Operation: acl.Read, Permission: acl.Allow}
		w.Must(access.CreateACLs(t.Context(), w.Kafka, []acl.Binding{otherType}))
		w.Must(access.AlterQuotas(t.Context(), w.Kafka, access.Entity{"user": new("<default>")}, map[string]float64{"producer_byte_rate": 1}, nil))
		w.Converge()
		f, omitted, err := w.target().Export(t.Context())
		w.Must(err)
		w.equal(errors.Join(omitted...).Error(), `
topic __heartbeat is left out, because its name marks it as internal
the config leader.replication.throttled.replicas of topic t is left out, because it belongs to a reassignment
an ACL is left out, because a set-up file cannot state it: ALLOW Role:a from * to READ on GROUP:LITERAL:g
the quota producer_byte_rate of user "<default>" is left out, because a set-up file cannot state it
the configs of a group are left out, because a set-up file would take them for a mistake: "g " would not match the group that it seems to: remove the space at its start or end`)
		w.equal(fmt.Sprint(len(f.Topics), f.Topics[0].Configs, f.ACLs, f.Quotas), "1 map[] [] []")
		w.Equal(provision.CountGaps(omitted, nil), "3")

		otherType.Permission = acl.Deny
		w.Must(access.CreateACLs(t.Context(), w.Kafka, []acl.Binding{otherType}))
		w.Converge()
		_, _, err = w.target().Export(t.Context())
		w.Contains(err, "would allow more")
	})
}

const numbered = `schemas:
  - {subject: cur, id: 7, schema: {type: enum, name: Cur, symbols: [CHF]}}
  - {subject: cur, id: 8, schema: {type: enum, name: Cur, symbols: [CHF, EUR]}}
  - {subject: cur, id: 9, schema: {type: enum, name: Cur, symbols: [CHF, EUR, JPY]}}
  - {subject: cur, id: 10, schema: {type: enum, name: Cur, symbols: [CHF, EUR, JPY, USD]}}
  - {subject: price, id: 1, schema: [Cur], references: [{name: Cur, subject: cur, version: 2}]}`

func TestApply_CompletesAnInterruptedImport(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.ask("PUT", "/mode/cur", object{"mode": "IMPORT"})
		w.apply(numbered)
		w.ask("PUT", "/mode/price?force=true", object{"mode": "IMPORT"})
		w.equal(w.apply(numbered+"\n  - {subject: cur, schema: {type: enum, name: Cur, symbols: [CHF, EUR, JPY, USD, ZAR]}}"), `
update subject price: leave mode IMPORT
register schema cur`)
		w.Contains(w.ask("GET", "/subjects/cur/versions/5", nil), `"id":11`)
		f, err := setup.ReadFrom(strings.NewReader(numbered), "f")
		w.Must(err)
		other := startServing(t)
		plan, err := other.target().Plan(t.Context(), f, provision.Options{NewSchemaIDs: true})
		w.Must(err)
		w.equal(fmt.Sprint(plan.Steps), "[register schema cur register schema cur register schema cur register schema cur register schema price]")
	})
}

func TestSeeds_WarnOfAForeignSchemaID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		const file = `{schemas: [{subject: %s-value, id: %d, schema: '"int"'}], topics: [{name: %[1]s, records: [{valueBase64: AAAAAAcC}]}]}`
		w.Contains(w.apply(fmt.Sprintf(file, "a", 6)), "f:1: the record names schema ID 7, which no entry of subject a-value has")
		w.equal(w.apply(fmt.Sprintf(file, "b", 7)), "register schema b-value: version 1 with ID 7\ncreate topic b\nseed topic b: 1 record")
	})
}

// The ID of the default context's schema would mean another schema to the topic's consumers.
func TestSeeds_UseTheContextOfTheirTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		w.apply(`{schemas: [{subject: t-value, schema: '"string"'}, {subject: ":.c:t-value", schema: '"int"'}],
  topics: [{name: t, configs: {confluent.schema.validation.context.name: .c}, values: [1]}]}`)
		registered, err := w.registry.Version(w.Context(), ":.c:t-value", 1)
		w.Must(err)
		w.Equal(w.CommittedRecords("t")[0].Value, fmt.Sprint([]byte{0, 0, 0, 0, byte(registered.ID), 2}))
	})
}

func TestApply_TakesARuleWithoutItsDefaultsForTheStoredOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		const file = `registry: [{subject: s, config: {overrideRuleSet: {domainRules: [{name: e, type: ENCRYPT, tags: [b, a]%s}]}}}]`
		w.Contains(w.apply(fmt.Sprintf(file, "")), "overrideRuleSet")
		w.equal(w.apply(fmt.Sprintf(file, "")), "")
		w.Contains(w.apply(fmt.Sprintf(file, ", mode: READ")), "overrideRuleSet")
		w.Contains(w.apply(fmt.Sprintf(file, "")), "overrideRuleSet")
	})
}

func TestSeeds_WarnIfRetentionWouldDeleteThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startServing(t)
		const old = `records: [{value: a}, {value: b, timestamp: "1999-01-31T12:00:00Z"}]`
		w.apply("topics: [{name: exists}]")
		for file, warns := range map[string]bool{
			"topics: [{name: a, " + old + "}]":                              true,
			"topics: [{name: exists, " + old + "}]":                         true,
			"topics: [{name: b, configs: {retention.ms: -1}, " + old + "}]": false,
			"queues: [{name: q, " + old + "}]":                              false,
		} {
			if done := w.apply(file); strings.Contains(done, "some timestamps are older") != warns {
				t.Errorf("%s: %s", file, done)
			}
		}
	})
}

func TestExport_NamesHiddenTopics(t *testing.T) {
	t.Parallel()
	hidden := func() *kadm.ACLBuilder { return kadm.NewACLs().Topics("secret").Operations(kadm.OpAll) }
	for want, denied := range map[string][]*kadm.ACLBuilder{
		"topic secret is left out":                   {hidden()},
		"any topic that this login may not describe": {hidden(), kadm.NewACLs().Clusters().Operations(kadm.OpDescribe)},
	} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateTopic("open", 1)
			w.CreateTopic("secret", 1)
			w.Deny(denied...)
			f, omitted, err := provision.Cluster{Kafka: w.Kafka, Timeout: time.Minute}.Export(w.Context())
			w.Must(err)
			w.Equal(len(f.Topics), "1")
			w.Contains(fmt.Sprint(omitted), want)
			if len(denied) == 1 {
				w.Equal([]int{provision.CountGaps(omitted, []string{"open"}), provision.CountGaps(omitted, []string{"open", "s*"})}, "[0 1]")
			}
		}, brokertest.WithAuthorizer...)
	}
}
