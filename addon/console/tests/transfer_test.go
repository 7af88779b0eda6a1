package tests

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/records/recordcsv"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
	"sluice/broker/assembly/broker"
	"sluice/internal/textfile"
)

// fetch returns the body of a successful response of node 0.
func (c consoleWorld) fetch(method, path, body string) []byte {
	c.Helper()
	request, _ := http.NewRequest(method, "http://"+c.Nodes[0].AdminAddress()+"/api/v1/console/"+path, strings.NewReader(body))
	response, err := c.HTTP().Do(request)
	c.Must(err)
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		c.Fatalf("%s: %d %s (%v)", path, response.StatusCode, got, err)
	}
	return got
}

// Every form of export, read back as `sluice produce` does, gives the stored records.
func TestExportsRoundTrip(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, registration("t-key", `"string"`), 200, `"id":1`)
		c.expect(0, registration("avro", personV2), 200, `"id":2`)
		c.expect(0, `POST subject?subject=proto {"type":"PROTOBUF","text":"syntax = \"proto3\"; message A {} message B { string name = 1; int64 age = 2; }"}`, 200, `"id":3`)
		c.expect(0, `POST subject?subject=json {"type":"JSON","text":"{}"}`, 200, `"id":4`)
		registry, err := schemas.New(schemas.Options{URL: c.Nodes[0].SchemaRegistryURL(), HTTP: c.HTTP()})
		c.Must(err)
		codec, random := schemas.NewCodec(registry), rand.New(rand.NewPCG(1, 2))
		encode := func(choice schemas.Choice, document string) []byte {
			encoder, err := codec.Encoder(c.Context(), choice)
			c.Must(err)
			data, err := encoder.Encode([]byte(document))
			c.Must(err)
			return data
		}
		var stored []*kgo.Record
		for range 100 {
			text := []string{`""`, `"=1;-2"`, `"😀\r\n"`, `"<\u2028\u0000"`, `"'@"`}[random.IntN(5)]
			person := fmt.Sprintf(`{"name":%s,"age":%d}`, text, int64(random.Uint64())>>random.IntN(64))
			values := [][]byte{
				nil, {}, []byte(person), encode(schemas.Choice{ID: 2}, person), encode(schemas.Choice{ID: 3, Message: "B"}, person),
				append(encode(schemas.Choice{ID: 3, Message: "B"}, person), 24, 1), // with an unknown field
				[]byte("\x00\x00\x00\x00\x04 " + person + "\r\n"), []byte("\x00\x00\x00\x00\x02\xff"), []byte("\x00\x00\x00\x00\x09"),
			}
			keys := [][]byte{nil, {}, []byte("-1+1"), encode(schemas.Choice{ID: 1}, text)}
			stored = append(stored, &kgo.Record{
				Topic: "t", Key: keys[random.IntN(len(keys))], Value: values[random.IntN(len(values))],
				Timestamp: time.Now().Truncate(time.Millisecond), Headers: []kgo.RecordHeader{{Key: text, Value: keys[random.IntN(len(keys))]}},
			})
		}
		c.Must(c.Kafka.ProduceSync(c.Context(), stored...).FirstErr())
		describe := func(r *kgo.Record) string {
			return fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli())
		}
		for _, form := range []string{"", "decode=true", "format=csv", "format=csv&decode=true&column=.value.name%3F"} {
			file := c.fetch("GET", "records/export?topic=t&"+form, "")
			c.Equal(bytes.Contains(file, []byte("PROTOBUF")), fmt.Sprint(strings.Contains(form, "decode")))
			lines, rows := bytes.Split(file, []byte("\n")), recordcsv.NewReader(textfile.NewReader(bytes.NewReader(file)), recordcsv.Options{})
			for i, want := range stored {
				back, err := recordjson.Parse(lines[i], recordjson.InputOptions{})
				if strings.Contains(form, "csv") {
					back, err = rows.Read()
				}
				for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
					if origin := back.Schema(part); origin != nil {
						err = errors.Join(err, codec.Restore(c.Context(), new(schemas.Input), back.Record, part, *origin))
					}
				}
				c.Must(err)
				c.Equal(describe(back.Record), describe(want))
			}
		}
		c.expect(0, "GET records/export?topic=t&format=csv&text=nowhere&skip_failures=true&column=.key", 200, "valueFormat,.key\n")
		c.expect(0, "GET records/export?topic=t&format=xml", 400)
	})
}

func TestSearchByADecodedKey(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{SchemaRegistry: "localhost:0"}, func(c consoleWorld) {
		c.expect(0, `POST topic?topic=t {"partitions":20}`, 200)
		c.expect(0, registration("t-key", `"string"`), 200)
		for _, key := range []string{`"alice"`, `"bob"`} {
			c.expect(0, fmt.Sprintf(`POST record?topic=t {"key":{"base64":%q},"key_schema":{}}`, base64.StdEncoding.EncodeToString([]byte(key))), 200)
		}
		for _, key := range []string{"alice", "%22alice%22"} {
			c.expect(0, "POST records/search?topic=t&key="+key, 200, "alice", "!bob")
		}
	})
}

func upload(name string, data []byte, rest string) string {
	return fmt.Sprintf(`PUT topic/schemas?topic=t {"file":{"name":%q,"base64":%q}%s}`, name, base64.StdEncoding.EncodeToString(data), rest)
}

func TestSchemaFiles(t *testing.T) {
	t.Parallel()
	set, err := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		{Name: new("money.proto"), Package: new("pay"), MessageType: []*descriptorpb.DescriptorProto{{Name: new("Money"), Field: []*descriptorpb.FieldDescriptorProto{
			{Name: new("cents"), Number: new(int32(1)), Type: descriptorpb.FieldDescriptorProto_TYPE_INT64.Enum(), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()},
		}}}},
		{Name: new("order.proto"), Dependency: []string{"money.proto"}, MessageType: []*descriptorpb.DescriptorProto{{Name: new("Order"), Field: []*descriptorpb.FieldDescriptorProto{
			{Name: new("sum"), Number: new(int32(1)), Type: descriptorpb.FieldDescriptorProto_TYPE_MESSAGE.Enum(), TypeName: new(".pay.Money"), Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()},
		}}}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	order := []byte(`syntax = "proto3"; import "pay/money.proto"; message Order { Money total = 1; }`)
	money := base64.StdEncoding.EncodeToString([]byte(`syntax = "proto3"; message Money { int64 cents = 1; }`))
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.expect(1, "POST topic?topic=t", 200)
		admin.grant("alice", "TOPIC", "t", "READ")
		alice.expect(1, upload("order.proto", order, ""), 403)
		admin.expect(1, upload("order.proto", order, ""), 400, "Money")
		admin.expect(1, upload("order.proto", order, `,"imports":[{"name":"money.proto","base64":"`+money+`"}]`), 200)
		admin.expect(2, encoded("t", `{"total":{"cents":5}}`, ""), 200, `"base64":"CgIIBQ=="`)
		alice.expect(2, "GET topic/schemas?topic=t", 200, `{"key":false,"value":true}`)
		alice.expect(2, "POST records/search?topic=t&filter="+url.QueryEscape(".value.total.cents < 10"), 200, `"format":"Protobuf"`)

		const unusable, detach = `PUT configs?kind=topic&name=t {"key":"sluice.value.schema","value":"{"}`, `PUT topic/schemas?topic=t {"file":null}`
		admin.expect(1, upload("shop.desc", set, `,"message":"Order"`), 400, "the field total would be read as sum")
		admin.expect(1, unusable, 400, "would change what the topic's records say")
		admin.expect(1, detach, 200)
		admin.expect(1, upload("shop.desc", set, `,"message":"Order"`), 200)
		alice.expect(2, "GET records/export?topic=t&decode=true", 200, `"value":{"sum":{"cents":"5"}}`)

		admin.expect(1, detach, 200)
		admin.expect(1, unusable, 200)
		alice.expect(2, "POST records/search?topic=t", 200, "is unusable")
		admin.expect(1, detach, 200)
		alice.expect(2, "POST records/search?topic=t", 200, `"base64":"CgIIBQ=="`, "!problem", "!format")
	})
}

func TestCopyOfASearch(t *testing.T) {
	t.Parallel()
	withNodes(t, 3, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 3)
		c.CreateTopic("u", 3, "max.message.bytes=500")
		for partition := range int32(3) {
			noise := make([]byte, partition/2*500) // too large for u in the last partition, even compressed
			rand.NewChaCha8([32]byte{}).Read(noise)
			c.SendTo("t", partition, "k:yes"+base64.StdEncoding.EncodeToString(noise), "k:no", "k:yes, but after the search")
		}
		within := `[{"partition":0,"start":"0","end":"2"},{"partition":1,"start":"0","end":"2"},{"partition":2,"start":"0","end":"2"}]`
		var step struct{ State, Copied, Left, Problem string }
		next := func(want string) {
			c.Helper()
			step.Problem = ""
			body := fmt.Sprintf(`{"target":"u","keep_partition":true,"within":%s,"state":%q}`, within, step.State)
			c.Must(json.Unmarshal(c.fetch("POST", "records/copy?topic=t&text=yes", body), &step))
			c.Contains(fmt.Sprintf("%s copied, %s left: %s.", step.Copied, step.Left, step.Problem), want)
		}
		c.Must(c.Controls.MoveLeader(c.Context(), "u", 0, 1))
		c.Must(c.Controls.SlowFollower(c.Context(), 2, 3*time.Second))
		settle()
		next("1 copied, 4 left: .")
		c.Must(c.Controls.HealNode(c.Context(), 2))
		c.Pass(5 * time.Second)
		next("2 copied, 2 left: cannot write offset 0 of t-2")
		c.expect(0, `PUT configs?kind=topic&name=u {"key":"max.message.bytes","value":"1000"}`, 200)
		next("3 copied, 0 left: .")
		c.Equal(bytes.Count(c.fetch("GET", "records/export?topic=u", ""), []byte("\n")), "3")
		c.expect(0, "GET records/export?topic=u", 200, `"partition":2`, `!"no"`, "!after")

		c.expect(0, `POST records/copy?topic=t {"target":"__consumer_offsets"}`, 403)
		c.expect(0, `POST records/copy?topic=t {"target":"a/b"}`, 400)
		c.expect(0, `POST records/copy?topic=t {"target":""}`, 400)
		c.expect(0, `POST records/copy?topic=t {"target":"u","state":"x"}`, 400)
		c.expect(0, `POST records/copy?topic=t {"target":"u","within":[{"partition":0,"start":"-1","end":"1"}]}`, 400)
	})
}

func TestCopyNeedsTheUsersRights(t *testing.T) {
	t.Parallel()
	withCluster(t, secured, func(c consoleWorld) {
		admin, alice := c.as("admin"), c.as("alice")
		admin.fill("t")
		admin.expect(1, "POST topic?topic=u", 200)
		admin.grant("alice", "TOPIC", "t", "READ")
		alice.expect(1, `POST records/copy?topic=t {"target":"u"}`, 403)
		admin.grant("alice", "TOPIC", "u", "WRITE")
		alice.expect(1, `POST records/copy?topic=t {"target":"u"}`, 200, `"copied":"2"`)
		alice.expect(1, `POST records/copy?topic=u {"target":"u"}`, 400, "to the same topic")
		admin.grant("alice", "TOPIC", "t", "WRITE")
		alice.expect(1, `POST records/copy?topic=u {"target":"t"}`, 200, `"copied":"0"`, "TOPIC_AUTHORIZATION_FAILED")
	})
}

func TestTransfersHideNoRecord(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		c.SendTo("t", 0, "k:junk", "k:2")
		filter := "?topic=t&filter=" + url.QueryEscape(".value > 1")
		c.expect(0, "GET records/export"+filter, 400, "t-0 offset 0: the filter fails")
		c.expect(0, "GET records/export"+filter+"&skip_failures=true", 200, `"value":"2"`, "!junk")
		c.expect(0, "POST records/copy"+filter+` {"target":"u"}`, 200, `"copied":"1"`, `"failed":"1"`)

		// The connection holds far less than the export, so the purge overtakes it.
		c.CreateTopic("large", 1)
		for range 30 {
			c.SendTo("large", 0, "k:"+strings.Repeat("x", 900_000))
		}
		response, err := c.HTTP().Get("http://" + c.Nodes[0].AdminAddress() + "/api/v1/console/records/export?topic=large")
		c.Must(err)
		defer response.Body.Close()
		c.expect(0, "DELETE records?topic=large", 200)
		if file, err := io.ReadAll(response.Body); err == nil {
			c.Fatalf("the download looks complete with %d of 30 records", bytes.Count(file, []byte("\n")))
		}
	})
}

func TestCopyWithAPartitioner(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 2)
		c.CreateTopic("u", 9)
		c.SendTo("t", 0, "sku1:a")
		c.SendTo("t", 1, "sku1:b")
		c.expect(0, `POST records/copy?topic=t {"target":"u","partitioner":"other"}`, 400)
		c.expect(0, `POST records/copy?topic=t {"target":"u","partitioner":"java","keep_partition":true}`, 400)
		c.expect(0, `POST records/copy?topic=t {"target":"u","partitioner":"librdkafka"}`, 200, "allow any order")
		c.expect(0, `POST records/copy?topic=t {"target":"u","partitioner":"librdkafka","any_order":true}`, 200, `"copied":"2"`)
		c.expect(0, "GET records/export?topic=u&partition=0", 200, `"value":"b"`) // the CRC-32 of sku1, modulo 9
	})
}

func TestASchemaFileAppliesToEveryWrite(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		c.expect(0, upload("order.proto", []byte(`syntax = "proto3"; message Order { int64 id = 1; }`), ""), 200)
		plain := func(value string) string {
			return fmt.Sprintf(`POST record?topic=t {"value":{"base64":%q}}`, base64.StdEncoding.EncodeToString([]byte(value)))
		}
		c.expect(0, plain(`{"id":1}`), 200, `"base64":"CAE="`)
		c.expect(0, plain("\x08\x02"), 200, `"base64":"CAI="`, "!warning")
		c.expect(0, plain("hello"), 200, `"base64":"aGVsbG8="`, `"warning":"Written as it is`)
		c.expect(0, encoded("t", "hello", ""), 400, "Cannot encode the value")
		c.expect(0, encoded("t", "hello", `"none":true`), 200, `"base64":"aGVsbG8="`)

		c.CreateTopic("text", 1)
		c.SendTo("text", 0, "k:hello")
		c.expect(0, `POST records/copy?topic=text {"target":"t"}`, 200, `"copied":"1"`, "does not fit the schema")
		c.expect(0, `POST records/copy?topic=text {"target":"t","ignore_schema":true}`, 200, `"copied":"1"`, "!does not fit")

		// Without a registry, the file also reads Avro that names a schema.
		c.expect(0, `PUT topic/schemas?topic=t {"file":null}`, 200)
		c.expect(0, upload("n.avsc", []byte(`"long"`), ""), 200)
		c.expect(0, plain("\x00\x00\x00\x00\x01\x04"), 200, `"text":"2"`, "may be another version")
	})
}

func TestTimeIsThatOfARecord(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		producer := c.kafka(kgo.TransactionalID("tx"))
		at := time.Now().Add(-time.Hour) // before the markers
		for i, value := range []string{"early", "older", "wanted"} {
			c.Must(producer.BeginTransaction())
			c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte(value), Timestamp: at.Add(time.Duration(i-2) * time.Second)}).FirstErr())
			c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
		}
		settle()
		query := fmt.Sprint("?topic=t&from=time&at=", at.UnixMilli())
		c.expect(0, "GET records/export"+query, 200, "wanted", "!older")
		c.expect(0, "POST records/search"+query, 200, `"offset":"4"`, `!"offset":"2"`)
		c.expect(0, "POST records/copy"+query+` {"target":"u"}`, 200, `"copied":"1"`)
	})
}

func TestSchemaFile_WarnsOfTextForADecimal(t *testing.T) {
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.CreateTopic("t", 1)
		c.expect(0, upload("price.avsc", []byte(`{"type":"bytes","logicalType":"decimal","precision":12,"scale":2}`), ""), 200)
		c.expect(0, encoded("t", `"5k"`, ""), 200, `"warning":"the decimal`)
		c.expect(0, `POST record?topic=t {"value":{"base64":"IjVrIg=="}}`, 200, `"warning":"the decimal`) // "5k"
		c.expect(0, encoded("t", `"100"`, ""), 400, "which is 32236.00")
		c.expect(0, encoded("t", "32236.00", ""), 200, `"base64":"BjEwMA=="`, "!warning")
	})
}

func TestSchemaFile_WarnsOfAnotherMessage(t *testing.T) {
	t.Parallel()
	shop := []byte(`syntax = "proto3"; message Order { int32 id = 1; } message Refund { int32 cents = 5; }`)
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		c.expect(0, "POST topic?topic=t", 200)
		c.expect(0, upload("shop.proto", shop, `,"message":"Order"`), 200)
		c.expect(0, encoded("t", `{"id":7}`, ""), 200, "!warning")
		c.expect(0, encoded("t", `{}`, ""), 200, "!warning")
		c.expect(0, `PUT topic/schemas?topic=t {"file":null}`, 200)
		c.expect(0, upload("shop.proto", shop, `,"message":"Refund"`), 200)
		c.expect(0, "GET record?topic=t&partition=0&offset=0", 200, `"warning":"the value has only fields that Refund lacks`)
	})
}
