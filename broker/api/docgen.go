package api

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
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
	ordered := slices.Clone(rows)
	slices.SortStableFunc(ordered, func(a, b row) int { return cmp.Compare(a.key, b.key) })
	for i := range ordered {
		row := &ordered[i]
		if i+1 < len(ordered) && ordered[i+1].key == row.key {
			ordered[i+1].listeners |= row.listeners // two handlers, one API
			ordered[i+1].min = min(ordered[i+1].min, row.min)
			continue
		}
		versions := fmt.Sprintf("%d–%d", row.min, row.max)
		fmt.Fprintf(&b, "| %d | %s | %s | %s | %s | `broker/api/%s` |\n", row.key, row.name, versions, row.servedBy(), row.accessDoc(), row.file())
	}
	var missing []string
	brokers, controllers := indexRows(rows, BrokerListener), indexRows(rows, ControllerListener)
	for key := range brokers {
		_, ofBrokers := kafka440[int16(key)]
		_, ofControllers := kafka440Controllers[int16(key)]
		if ofBrokers && brokers[key] == nil || ofControllers && controllers[key] == nil {
			missing = append(missing, fmt.Sprintf("%s (%d)", kmsg.NameForKey(int16(key)), key))
		}
	}
	if len(missing) > 0 {
		fmt.Fprintf(&b, "\nThese APIs of Apache Kafka 4.4.0 are neither supported nor advertised: %s.\n", strings.Join(missing, ", "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (r *row) accessDoc() string {
	broker, _ := r.access(BrokerListener)
	if controller, _ := r.access(ControllerListener); controller.doc != broker.doc {
		return broker.doc + ". On controllers: " + controller.doc
	}
	return broker.doc
}

func (r *row) servedBy() string {
	switch {
	case r.forward:
		return "both, forwarded"
	case r.listeners == BrokerListener|ControllerListener:
		return "both"
	case r.listeners == ControllerListener:
		return "controllers"
	}
	return "brokers"
}

// file is the name of the handler's file: the key in two digits and the name in snake case.
func (r *row) file() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%02d", r.key)
	for _, letter := range strings.NewReplacer("ID", "Id", "ACL", "Acl", "SASL", "Sasl", "SCRAM", "Scram").Replace(r.name) {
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
