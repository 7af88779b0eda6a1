package validate

import (
	"fmt"
	"testing"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/broker/config"
	"sluice/protocol/record"
	"sluice/protocol/schemawire"
)

// BenchmarkCheck checks batches of Avro records of about 100 bytes.
func BenchmarkCheck(b *testing.B) {
	const records = 5000
	for _, c := range []struct{ name, schema, document string }{
		{"array", `{"type":"array","items":{"type":"fixed","name":"F","size":20}}`, fmt.Sprintf(`[%q,%[1]q,%[1]q,%[1]q,%[1]q]`, "12345678901234567890")},
		{"order", `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"customer","type":"string"},
			{"name":"at","type":"long"},{"name":"total","type":"double"},{"name":"paid","type":"boolean"},{"name":"note","type":["null","string"]},
			{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line","fields":[{"name":"sku","type":"string"},{"name":"count","type":"int"}]}}}]}`,
			`{"id":123456789,"customer":"customer-000042","at":1700000000000,"total":12.5,"paid":true,"note":"leave it at the door",
			"lines":[{"sku":"tea-green-250g","count":2},{"sku":"milk-whole-1l","count":1}]}`},
	} {
		v := &Validator{Schemas: &format.Cache{}}
		parsed, err := v.Schemas.Parse(schema.Source{Text: c.schema})
		if err != nil {
			b.Fatal(err)
		}
		payload, err := parsed.Encode([]byte(c.document), "")
		if err != nil {
			b.Fatal(err)
		}
		editor := new(catalog.Catalog).Edit()
		stored := catalog.Record{Key: []byte(`{"keytype":"SCHEMA","subject":"t-value","version":1}`), Value: fmt.Appendf(nil, `{"id":1,"schema":%q}`, parsed.Canonical())}
		if err := editor.Apply(stored, 0); err != nil {
			b.Fatal(err)
		}
		state := editor.Done()
		builder := record.NewBuilder(record.Unattributed())
		for range records {
			builder.Add(record.Record{Value: append(schemawire.Ref{ID: 1}.Append(nil), payload...)})
		}
		batch, err := builder.Build()
		if err != nil {
			b.Fatal(err)
		}
		for _, rule := range []config.SchemaRule{{ID: true}, {ID: true, Payload: true}} {
			b.Run(fmt.Sprintf("%s/payload=%t", c.name, rule.Payload), func(b *testing.B) {
				for b.Loop() {
					if _, err := v.check(state, "t", &config.SchemaValidation{Value: rule}, batch); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
			})
		}
	}
}
