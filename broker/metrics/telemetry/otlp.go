package telemetry

// A payload is OpenTelemetry's MetricsData. This file reads the few fields that Sluice needs, because
// the module with the generated types requires gRPC.

import (
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field numbers, as MESSAGE FIELD.
const (
	dataResourceMetrics     = 1
	resourceMetricsResource = 1
	resourceMetricsScopes   = 2
	resourceAttributes      = 1
	attributeKey            = 1
	attributeValue          = 2
	valueString             = 1
	scopeMetrics            = 2
	metricName              = 1
	metricGauge, metricSum  = 5, 7
	seriesPoints            = 1
	pointDouble, pointInt   = 4, 6
)

// A field is one field of a message.
type field struct {
	number protowire.Number
	kind   protowire.Type
	value  []byte // without the tag, and without the length if it has one
	whole  []byte
}

func eachField(message []byte, f func(field) error) error {
	for len(message) > 0 {
		number, kind, tagBytes := protowire.ConsumeTag(message)
		if tagBytes < 0 {
			return protowire.ParseError(tagBytes)
		}
		valueBytes := protowire.ConsumeFieldValue(number, kind, message[tagBytes:])
		if valueBytes < 0 {
			return protowire.ParseError(valueBytes)
		}
		next := field{number: number, kind: kind, whole: message[:tagBytes+valueBytes]}
		next.value = next.whole[tagBytes:]
		if kind == protowire.BytesType {
			next.value, _ = protowire.ConsumeBytes(next.value)
		}
		if err := f(next); err != nil {
			return err
		}
		message = message[len(next.whole):]
	}
	return nil
}

// eachAt calls f for the strings or messages at the end of a path of field numbers.
func eachAt(message []byte, path []protowire.Number, f func([]byte) error) error {
	if len(path) == 0 {
		return f(message)
	}
	return eachField(message, func(child field) error {
		if child.number != path[0] || child.kind != protowire.BytesType {
			return nil
		}
		return eachAt(child.value, path[1:], f)
	})
}

// eachPoint calls f for every value of a gauge or a sum. Clients send no other kinds.
func eachPoint(payload []byte, f func(name []byte, value float64)) error {
	return eachAt(payload, []protowire.Number{dataResourceMetrics, resourceMetricsScopes, scopeMetrics}, func(metric []byte) error {
		var name []byte
		err := eachAt(metric, []protowire.Number{metricName}, func(text []byte) error {
			name = text
			return nil
		})
		for _, kind := range []protowire.Number{metricGauge, metricSum} {
			if err != nil {
				break
			}
			err = eachAt(metric, []protowire.Number{kind, seriesPoints}, func(point []byte) error {
				value, err := valueOf(point)
				f(name, value)
				return err
			})
		}
		return err
	})
}

// valueOf returns NaN for a point without a value.
func valueOf(point []byte) (float64, error) {
	value := math.NaN()
	err := eachField(point, func(f field) error {
		bits, _ := protowire.ConsumeFixed64(f.value)
		switch {
		case f.kind == protowire.Fixed64Type && f.number == pointDouble:
			value = math.Float64frombits(bits)
		case f.kind == protowire.Fixed64Type && f.number == pointInt:
			value = float64(int64(bits))
		}
		return nil
	})
	return value, err
}

func appendField(message []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), value)
}

// withLabels returns a payload in which every resource has the labels as attributes, in place of any
// with the same keys. It fails with errTooLong once the result exceeds maxBytes.
func withLabels(payload []byte, labels map[string]string, maxBytes int) ([]byte, error) {
	var attributes, result []byte
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		value := appendField(nil, valueString, []byte(labels[key]))
		attributes = appendField(attributes, resourceAttributes, appendField(appendField(nil, attributeKey, []byte(key)), attributeValue, value))
	}
	err := eachAt(payload, []protowire.Number{dataResourceMetrics}, func(metrics []byte) error {
		resource, err := appendOtherAttributes(slices.Clip(attributes), metrics, labels)
		if err != nil {
			return err
		}
		labelled := appendField(nil, resourceMetricsResource, resource)
		err = eachField(metrics, func(f field) error {
			if f.number != resourceMetricsResource {
				labelled = append(labelled, f.whole...)
			}
			return nil
		})
		result = appendField(result, dataResourceMetrics, labelled)
		if len(result) > maxBytes {
			return errTooLong
		}
		return err
	})
	return result, err
}

// appendOtherAttributes appends those attributes of a ResourceMetrics whose keys are not among the labels.
func appendOtherAttributes(resource, metrics []byte, labels map[string]string) ([]byte, error) {
	err := eachAt(metrics, []protowire.Number{resourceMetricsResource, resourceAttributes}, func(attribute []byte) error {
		var taken bool
		err := eachAt(attribute, []protowire.Number{attributeKey}, func(key []byte) error {
			_, taken = labels[string(key)]
			return nil
		})
		if !taken {
			resource = appendField(resource, resourceAttributes, attribute)
		}
		return err
	})
	return resource, err
}
