package api

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
)

// WriteDoc writes docs/reference/apis.md: the supported APIs by key, then the unsupported ones.
func WriteDoc(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# APIs\n\n")
	b.WriteString("Generated from `broker/api/table.go`; do not edit. Every listed version is fully supported.\n")
	b.WriteString("Each handler file starts with its version history and its differences from Apache Kafka.\n\n")
	b.WriteString("Brokers serve clients and each other; controllers serve nodes and tools (`--bootstrap-controller`).\n")
	b.WriteString("Any broker accepts a forwarded API and passes it to the active controller.\n\n")
	b.WriteString("| key | API | versions | served by | [ACLs](../operate/acls.md) | handler |\n|---:|---|---|---|---|---|\n")
	ordered := Rows()
	slices.SortStableFunc(ordered, func(a, b pipeline.Row) int { return cmp.Compare(a.Key, b.Key) })
	for i := range ordered {
		row := &ordered[i]
		if i+1 < len(ordered) && ordered[i+1].Key == row.Key {
			ordered[i+1].Listeners |= row.Listeners // two handlers, one API
			ordered[i+1].Min = min(ordered[i+1].Min, row.Min)
			continue
		}
		versions := fmt.Sprintf("%d–%d", row.Min, row.Max)
		fmt.Fprintf(&b, "| %d | %s | %s | %s | %s | `broker/api/%s` |\n", row.Key, row.Name, versions, servedBy(row), row.AccessDoc(), file(row))
	}
	var missing []string
	serves := func(key int16, kind pipeline.ListenerKind) bool {
		return slices.ContainsFunc(Rows(), func(r pipeline.Row) bool { return r.Key == key && r.Listeners&kind != 0 })
	}
	for key := range int16(kmsg.MaxKey + 1) {
		_, ofBrokers := kafka440[key]
		_, ofControllers := kafka440Controllers[key]
		if ofBrokers && !serves(key, pipeline.BrokerListener) || ofControllers && !serves(key, pipeline.ControllerListener) {
			missing = append(missing, fmt.Sprintf("%s (%d)", kmsg.NameForKey(key), key))
		}
	}
	if len(missing) > 0 {
		fmt.Fprintf(&b, "\nThese APIs of Apache Kafka 4.4.0 are neither supported nor advertised: %s.\n", strings.Join(missing, ", "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func servedBy(r *pipeline.Row) string {
	switch {
	case r.Forward:
		return "both, forwarded"
	case r.Listeners == pipeline.BrokerListener|pipeline.ControllerListener:
		return "both"
	case r.Listeners == pipeline.ControllerListener:
		return "controllers"
	}
	return "brokers"
}

// file is the name of the handler's file: the key in two digits and the name in snake case. The two
// APIs that carry records have a package each.
func file(r *pipeline.Row) string {
	if key := kmsg.Key(r.Key); key == kmsg.Produce || key == kmsg.Fetch {
		return strings.ToLower(r.Name) + "/doc.go"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%02d", r.Key)
	for _, letter := range strings.NewReplacer("ID", "Id", "ACL", "Acl", "SASL", "Sasl", "SCRAM", "Scram").Replace(r.Name) {
		if letter >= 'A' && letter <= 'Z' {
			b.WriteByte('_')
		}
		b.WriteString(strings.ToLower(string(letter)))
	}
	return b.String() + ".go"
}

// kafka440 is what a broker of Apache Kafka 4.4.0 advertises on a client listener, with a plugin for
// telemetry: key to lowest and highest version.
var kafka440 = map[int16][2]int16{
	0: {0, 13}, 1: {4, 18}, 2: {1, 11}, 3: {0, 13}, 8: {2, 10}, 9: {1, 10}, 10: {0, 6}, 11: {0, 9}, 12: {0, 4}, 13: {0, 5}, 14: {0, 5},
	15: {0, 6}, 16: {0, 5}, 17: {0, 1}, 18: {0, 5}, 19: {2, 7}, 20: {1, 6}, 21: {0, 2}, 22: {0, 5}, 23: {2, 4}, 24: {0, 5}, 25: {0, 4},
	26: {0, 5}, 27: {1, 2}, 28: {0, 6}, 29: {1, 3}, 30: {1, 3}, 31: {1, 3}, 32: {1, 4}, 33: {0, 2}, 34: {1, 2}, 35: {1, 5}, 36: {0, 2},
	37: {0, 3}, 38: {1, 3}, 39: {1, 2}, 40: {1, 2}, 41: {1, 3}, 42: {0, 3}, 43: {0, 2}, 44: {0, 1}, 45: {0, 1}, 46: {0, 0}, 47: {0, 0},
	48: {0, 1}, 49: {0, 1}, 50: {0, 0}, 51: {0, 0}, 55: {0, 2}, 57: {0, 2}, 60: {0, 2}, 61: {0, 0}, 64: {0, 0}, 65: {0, 0}, 66: {0, 2},
	68: {0, 1}, 69: {0, 1}, 74: {0, 1}, 75: {0, 0}, 76: {1, 1}, 77: {1, 1}, 78: {1, 2}, 79: {1, 2}, 80: {0, 1}, 81: {0, 0}, 83: {0, 0},
	84: {0, 0}, 85: {0, 1}, 86: {0, 0}, 87: {0, 1}, 88: {0, 1}, 89: {0, 1}, 90: {0, 1}, 91: {0, 0}, 92: {0, 0}, 93: {0, 0},
	94: {0, 0}, 71: {0, 0}, 72: {0, 0},
}

// kafka440Controllers is what it advertises on a controller listener.
var kafka440Controllers = map[int16][2]int16{
	1: {4, 18}, 17: {0, 1}, 18: {0, 5}, 19: {2, 7}, 20: {1, 6}, 29: {1, 3}, 30: {1, 3}, 31: {1, 3}, 32: {1, 4}, 33: {0, 2}, 36: {0, 2}, 37: {0, 3},
	38: {1, 3}, 39: {1, 2}, 40: {1, 2}, 41: {1, 3}, 43: {0, 2}, 44: {0, 1}, 45: {0, 1}, 46: {0, 0}, 49: {0, 1}, 50: {0, 0}, 51: {0, 0}, 52: {0, 2},
	53: {0, 1}, 54: {0, 1}, 55: {0, 2}, 56: {2, 3}, 57: {0, 2}, 58: {0, 0}, 59: {0, 1}, 60: {0, 2}, 62: {0, 4}, 63: {0, 2}, 64: {0, 0}, 67: {0, 0},
	70: {0, 0}, 73: {0, 0}, 80: {0, 1}, 81: {0, 0}, 82: {0, 0}, 94: {0, 0},
}
