package tests

// What users see of a cluster's passwords, ACLs and schemas.

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/protocol/schemawire"
)

// logins reports whether a password logs in by SCRAM-SHA-256, and by SCRAM-SHA-512.
func (w *provisioned) logins(user, password string) string {
	w.Converge()
	logsIn := func(m sasl.Mechanism) bool { return w.BareClient(kgo.SASL(m)).Ping(w.Context()) == nil }
	account := scram.Auth{User: user, Pass: password}
	return fmt.Sprint(logsIn(account.AsSha256Mechanism()), logsIn(account.AsSha512Mechanism()))
}

// observeRights reports which topics bob can see, configure, read and write.
func (w *provisioned) observeRights() (rights string) {
	login := kgo.SASL(scram.Auth{User: "bob", Pass: "b"}.AsSha256Mechanism())
	bob := w.BareClient(login, kgo.DisableIdempotentWrite())
	topics, err := kadm.NewClient(bob).ListTopics(w.Context())
	w.Must(err)
	for _, topic := range []string{"pay", "payroll", "other"} {
		if !topics.Has(topic) {
			continue
		}
		_, hidden := client.TopicConfigs(w.Context(), bob, "describe", topic)
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		read := w.BareClient(login, kgo.ConsumeTopics(topic)).PollFetches(ctx).NumRecords()
		cancel()
		rights += fmt.Sprintln(topic, hidden == nil, read, bob.ProduceSync(w.Context(), &kgo.Record{Topic: topic}).FirstErr() == nil)
	}
	return rights
}

// attached returns the config that attaches an Avro record with some string fields.
func attached(names ...string) string {
	var fields []string
	for _, name := range names {
		fields = append(fields, `{"name":"`+name+`","type":"string","default":""}`)
	}
	text := `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`
	return fmt.Sprintf(`configs.sluice.value.schema: '{"type":"AVRO","schema":%q}'`, text)
}

func (w *provisioned) attachedSchema() *schemas.Local {
	w.Converge()
	local, err := schemas.Attached(client.VisibleConfigs(w.Context(), w.Kafka, "t"), schemas.Value)
	w.Must(err)
	return local
}

// writeWithAttached stores a record in topic t, if that has a schema.
func (w *provisioned) writeWithAttached() (check func()) {
	if w.attachedSchema() == nil {
		return func() {}
	}
	data, err := w.attachedSchema().Encode([]byte(`{"a":"from","b":"to"}`), "")
	w.Must(err)
	w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: data}).FirstErr())
	decode := func() string {
		document, err := w.attachedSchema().Decode(data)
		w.Must(err)
		return string(document)
	}
	before := decode()
	return func() { w.equal(decode(), before) }
}

// writeWithLatest stores a record with the latest version of t-value. It must still decode, and a consumer that
// has the then latest version must be able to read it, unless the subject has opted out of that.
func (w *provisioned) writeWithLatest() (check func()) {
	latest := func() (schemas.Version, *schemas.Local) {
		v, err := w.registry.Version(w.Context(), "t-value", schemas.Latest)
		w.Must(err)
		parsed, err := schemas.NewLocal(schema.Source{Type: v.Type, Text: v.Text}, "")
		w.Must(err)
		return v, parsed
	}
	v, writer := latest()
	w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Value: append(schemawire.Ref{ID: v.ID}.Append(nil), 0)}).FirstErr())
	before := w.records("t")
	return func() {
		w.equal(fmt.Sprint(w.records("t")), fmt.Sprint(before))
		level, err := w.registry.Compatibility(w.Context(), "t-value")
		w.Must(err)
		_, reader := latest()
		if differences, _ := reader.Reads(writer.Schema, schema.Rules{}); len(differences) > 0 && level.Level != "NONE" {
			w.Fatalf("under %s, the latest version cannot read the record: %v", level.Level, differences)
		}
	}
}
