package schemas

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"sluice/addon/registry/schema"
)

// A sampleValue is a value as a user may write it, and what it means.
type sampleValue struct {
	given   string // in a document
	literal string // in a filter
	meaning any    // a string, or a *big.Rat for a number or the seconds of a time
	// doubtful means that the encoder may refuse the value. It must accept every other.
	doubtful bool
}

type valueGenerator func(*rand.Rand) sampleValue

// A valueType is a type in its format's syntax. label is its name in an Avro union.
type valueType struct {
	text, label string
	draw        valueGenerator
}

func exactly(number string) *big.Rat {
	r, _ := new(big.Rat).SetString(number)
	return r
}

func numberValue(text string) sampleValue {
	return sampleValue{given: text, literal: text, meaning: exactly(text)}
}

// integers also draws numbers just outside the type.
func integers(bits uint, signed bool) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		count := new(big.Int).Lsh(big.NewInt(1), bits)
		inside := new(big.Int).SetUint64(pick(random, 0, 1<<63, 1<<64-1, random.Uint64()) >> (64 - bits))
		drawn := pick(random, inside, inside, inside, inside, count, big.NewInt(-1))
		number := new(big.Int).Set(drawn)
		if signed {
			number.Sub(number, new(big.Int).Rsh(count, 1))
		}
		v := numberValue(number.String())
		v.doubtful = drawn != inside
		return v
	}
}

func floats(bits int) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		number := random.NormFloat64() * pick(random, 1e-30, 1e-5, 1, 1e9, 1e18, 1e30)
		return numberValue(strconv.FormatFloat(number, pick[byte](random, 'e', 'f'), -1, bits))
	}
}

// decimals also draws numbers with one digit too many, before or after the point.
func decimals(precision, scale int) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		digits := func(count int) string {
			return fmt.Sprintf("%d%020d%020d", 1+random.IntN(9), random.Uint64(), random.Uint64())[:count]
		}
		whole, fraction := 1+random.IntN(precision-scale+1), random.IntN(scale+2)
		v := numberValue(strings.TrimSuffix(pick(random, "", "-")+digits(whole)+"."+digits(fraction), "."))
		v.doubtful = whole > precision-scale || fraction > scale
		return v
	}
}

func sometimesQuoted(draw valueGenerator) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		v := draw(random)
		if random.IntN(3) == 0 {
			v.given = toJSON(v.given)
			v.doubtful = true
		}
		return v
	}
}

func secondsOf(seconds, nanos int64) *big.Rat {
	return new(big.Rat).Add(big.NewRat(seconds, 1), big.NewRat(nanos, 1e9))
}

// times draws times that lie close together, and spells each in two ways.
func times(layout string, unit time.Duration) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		at := time.Unix(pick[int64](random, -86400, 0, 1769817600, 1769817600), 0).UTC()
		if strings.HasPrefix(layout, time.TimeOnly) {
			at = time.Unix(0, 0).UTC()
		}
		if layout != time.DateOnly {
			at = at.Add(pick(random, 0, unit/10, unit, 250*time.Millisecond, time.Second, time.Hour))
		}
		spell := func() string {
			zone := time.UTC
			if layout == time.RFC3339Nano {
				zone = time.FixedZone("", pick(random, 0, 2*3600, -9*3600-1800))
			}
			return toJSON(at.In(zone).Format(pick(random, layout, strings.ReplaceAll(layout, "9", "0"))))
		}
		nanos := int64(at.Nanosecond())
		return sampleValue{spell(), spell(), secondsOf(at.Unix(), nanos), nanos%int64(unit) != 0}
	}
}

func durations(random *rand.Rand) sampleValue {
	seconds := pick(random, "", "-") + pick(random, "0", "9", "10", "315575999999") + pick(random, "", ".5", ".000000001")
	return sampleValue{given: toJSON(seconds + "s"), literal: toJSON(seconds + "s"), meaning: exactly(seconds)}
}

// among draws one of the meanings, in the JSON that spell gives it.
func among(spell func(string) string, meanings ...string) valueGenerator {
	return func(random *rand.Rand) sampleValue {
		meaning := pick(random, meanings...)
		return sampleValue{given: spell(meaning), literal: spell(meaning), meaning: meaning}
	}
}

func valueTypes() map[schema.Type][]valueType {
	const clock, local = "15:04:05.999999999", "2006-01-02T15:04:05.999999999"
	quoted := func(text string) string { return toJSON(text) }
	inBase64 := func(data string) string { return toJSON(base64.StdEncoding.EncodeToString([]byte(data))) }
	inLatin1 := func(data string) string { return toJSON(strings.ReplaceAll(data, "\xff", "ÿ")) }
	booleans, symbols := among(strings.Clone, "true", "false"), among(quoted, "A", "B")
	texts, uuids := among(quoted, "", "100", "1.50", "NaN", "é\n😀\"\\"), among(quoted, "00010203-0405-0607-0809-0a0b0c0d0e0f")
	binary := []string{"100", "\x00\xff\"", "n/a"}
	primitive := func(name string, draw valueGenerator) valueType { return valueType{toJSON(name), name, draw} }
	logical := func(base, name string, draw valueGenerator) valueType {
		return valueType{toJSON(object{"type": base, "logicalType": name}), base, draw}
	}
	types := map[schema.Type][]valueType{schema.Avro: {
		primitive("boolean", booleans), primitive("string", texts), primitive("bytes", among(inLatin1, binary...)),
		primitive("int", sometimesQuoted(integers(32, true))), primitive("long", sometimesQuoted(integers(64, true))),
		primitive("float", floats(32)), primitive("double", floats(64)),
		{`{"type":"enum","name":"N","symbols":["A","B"]}`, "N", symbols},
		{`{"type":"fixed","name":"N","size":3}`, "N", among(inLatin1, binary...)},
		{`{"type":"fixed","name":"N","size":16,"logicalType":"uuid"}`, "N", uuids},
		{`{"type":"fixed","name":"N","size":4,"logicalType":"decimal","precision":9,"scale":2}`, "N", sometimesQuoted(decimals(9, 2))},
		{`{"type":"bytes","logicalType":"decimal","precision":6}`, "bytes", sometimesQuoted(decimals(6, 0))},
		{`{"type":"bytes","logicalType":"decimal","precision":38,"scale":9}`, "bytes", sometimesQuoted(decimals(38, 9))},
		logical("string", "uuid", uuids),
		logical("int", "date", times(time.DateOnly, time.Second)),
		logical("int", "time-millis", times(clock, time.Millisecond)),
		logical("long", "time-micros", times(clock, time.Microsecond)),
		logical("long", "timestamp-millis", times(time.RFC3339Nano, time.Millisecond)),
		logical("long", "timestamp-micros", times(time.RFC3339Nano, time.Microsecond)),
		logical("long", "timestamp-nanos", times(time.RFC3339Nano, time.Nanosecond)),
		logical("long", "local-timestamp-millis", times(local, time.Millisecond)),
		logical("long", "local-timestamp-micros", times(local, time.Microsecond)),
		logical("long", "local-timestamp-nanos", times(local, time.Nanosecond)),
	}}
	add := func(format schema.Type, names string, draw valueGenerator) {
		for name := range strings.FieldsSeq(names) {
			types[format] = append(types[format], valueType{text: name, draw: draw})
		}
	}
	add(schema.Protobuf, "bool google.protobuf.BoolValue", booleans)
	add(schema.Protobuf, "string google.protobuf.StringValue google.protobuf.Value", texts)
	add(schema.Protobuf, "bytes google.protobuf.BytesValue", among(inBase64, binary...))
	add(schema.Protobuf, "int32 sint32 sfixed32 google.protobuf.Int32Value", sometimesQuoted(integers(32, true)))
	add(schema.Protobuf, "int64 sint64 sfixed64 google.protobuf.Int64Value", sometimesQuoted(integers(64, true)))
	add(schema.Protobuf, "uint32 fixed32 google.protobuf.UInt32Value", sometimesQuoted(integers(32, false)))
	add(schema.Protobuf, "uint64 fixed64 google.protobuf.UInt64Value", sometimesQuoted(integers(64, false)))
	add(schema.Protobuf, "float google.protobuf.FloatValue", sometimesQuoted(floats(32)))
	add(schema.Protobuf, "double google.protobuf.DoubleValue", sometimesQuoted(floats(64)))
	add(schema.Protobuf, "Symbol", symbols)
	add(schema.Protobuf, "google.protobuf.Timestamp", times(time.RFC3339Nano, time.Nanosecond))
	add(schema.Protobuf, "google.protobuf.Duration", durations)
	add(schema.JSON, `{"type":"boolean"}`, booleans)
	add(schema.JSON, `{"type":"string"}`, texts)
	add(schema.JSON, `{"enum":["A","B"]}`, symbols)
	add(schema.JSON, `{"type":"integer"}`, sometimesQuoted(integers(64, true)))
	add(schema.JSON, `{"type":"number"}`, floats(64))
	add(schema.JSON, `{"type":"number","multipleOf":0.01}`, sometimesQuoted(decimals(38, 2)))
	add(schema.JSON, `{"type":"string","format":"date-time"}`, times(time.RFC3339Nano, time.Nanosecond))
	return types
}
