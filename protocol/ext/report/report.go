// Package report defines how a node tells clients about its own state, and has the reports of the
// broker itself. An add-on defines its reports in its own folder, unless a lower layer reads them.
//
// A report travels as read-only broker configs, which DescribeConfigs returns only to a request that
// names them. So it needs no API besides Kafka's, and the right DESCRIBE_CONFIGS on the cluster. One
// variable defines it for both sides:
//
//	var OfLag = report.JSON[Lag]("sluice.example.lag")
//
//	row := OfLag.From(service.Lag)   // in the node's Table
//	lag, err := OfLag.Read(configs)  // in a client that has asked for OfLag.Name()
//
// Nodes and clients of different releases exchange reports, so a name never changes, and a JSON type
// may only gain fields.
package report

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// ErrAbsent means that a node has not given a report: it runs Apache Kafka or a release without it, it is
// still starting, or the client has not asked or may not.
var ErrAbsent = errors.New("the node has no such report")

// A Report converts between a value and the configs that carry it. It is immutable.
type Report[T any] struct {
	names  []string // that a request gives; at least one
	encode func(T) map[string]string
	decode func(configs map[string]string) (T, error)
}

// Name returns the name by which a request asks for a report that has only one.
func (r Report[T]) Name() string { return r.names[0] }

// Names returns the names by which a request asks for the whole report.
func (r Report[T]) Names() []string { return slices.Clone(r.names) }

// Configs returns the configs that carry a value.
func (r Report[T]) Configs(value T) map[string]string { return r.encode(value) }

// Read returns the value in the configs of a response, or ErrAbsent.
func (r Report[T]) Read(configs map[string]string) (T, error) { return r.decode(configs) }

// In is Read for a caller to whom an absent or malformed report means the zero value.
func (r Report[T]) In(configs map[string]string) T {
	value, err := r.decode(configs)
	if err != nil {
		var zero T
		return zero
	}
	return value
}

// From returns the row that serves the report. It calls read once for each request that asks.
func (r Report[T]) From(read func() T) Row {
	return rowOf(r.names, func() map[string]string { return r.encode(read()) })
}

func rowOf(names []string, read func() map[string]string) Row {
	return func(wanted []string) map[string]string {
		isWanted := func(name string) bool { return slices.Contains(wanted, name) }
		if !slices.ContainsFunc(names, isWanted) {
			return nil
		}
		configs := read()
		maps.DeleteFunc(configs, func(name, _ string) bool { return slices.Contains(names, name) && !isWanted(name) })
		return configs
	}
}

// A Row returns the configs of one report, if a request for the wanted names asks for it. It is safe for
// concurrent use.
type Row func(wanted []string) map[string]string

// A Table is the reports of a node.
type Table []Row

// Describe returns the reports that a request asks for. It reads them in the order of the table.
func (t Table) Describe(wanted []string) map[string]string {
	configs := map[string]string{}
	for _, row := range t {
		maps.Copy(configs, row(wanted))
	}
	return configs
}

// MaxBytes is the size to which a report in one config must keep. A value beyond the protocol's limit
// for a string fails the whole request.
const MaxBytes = 30_000

// Text returns a report that is the value of one config.
func Text(name string) Report[string] {
	return Report[string]{
		names:  []string{name},
		encode: func(text string) map[string]string { return map[string]string{name: text} },
		decode: func(configs map[string]string) (string, error) {
			if configs[name] == "" {
				return "", ErrAbsent
			}
			return configs[name], nil
		},
	}
}

// LongText returns a report of any size. The response has it in pieces, under NAME.0, NAME.1 and so on.
func LongText(name string) Report[string] {
	const pieceBytes = 32_000
	piece := func(index int) string { return name + "." + strconv.Itoa(index) }
	return Report[string]{
		names: []string{name},
		encode: func(text string) map[string]string {
			configs := map[string]string{}
			for part := range slices.Chunk([]byte(text), pieceBytes) {
				configs[piece(len(configs))] = string(part)
			}
			return configs
		},
		decode: func(configs map[string]string) (string, error) {
			var text []byte
			for i := 0; configs[piece(i)] != ""; i++ {
				text = append(text, configs[piece(i)]...)
			}
			if text == nil {
				return "", ErrAbsent
			}
			return string(text), nil
		},
	}
}

// JSON returns a report in one config, for values that keep to MaxBytes. T must hold nothing that JSON
// cannot express, such as a NaN; that report would be absent.
func JSON[T any](name string) Report[T] { return asJSON[T](Text(name)) }

// LongJSON returns a report of any size, in the pieces of LongText.
func LongJSON[T any](name string) Report[T] { return asJSON[T](LongText(name)) }

func asJSON[T any](text Report[string]) Report[T] {
	return Report[T]{
		names:  text.names,
		encode: func(value T) map[string]string { return text.encode(string(marshal(value))) },
		decode: func(configs map[string]string) (value T, _ error) {
			encoded, err := text.decode(configs)
			if err != nil {
				return value, err
			}
			err = json.Unmarshal([]byte(encoded), &value)
			return value, err
		},
	}
}

func marshal(value any) []byte {
	text, _ := json.Marshal(value) // see JSON
	return text
}
