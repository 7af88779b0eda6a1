package setup

import (
	"fmt"
	"slices"
	"strings"
)

// otherNames maps the keys that other tools use, in the form of squeeze, to ours.
var otherNames = map[string]string{
	"replicationfactor": "replicas", "replication": "replicas", "numpartitions": "partitions", "partitioncount": "partitions",
	"topic": "name", "username": "name", "principal": "user", "operations": "allow", "properties": "configs", "set": "configs",
	"messages": "records", "seed": "records", "seeds": "records", "path": "file", "schematype": "type", "format": "type",
}

// advise returns the likely fix for an unknown key.
func advise(key string, fields []field) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	squeezed := squeeze(key)
	if squeezed == "password" && slices.Contains(names, "password-env") {
		return "a set-up file holds no secrets; name a variable with password-env, or a file with password-file"
	}
	near := slices.IndexFunc(names, func(name string) bool { return name == otherNames[squeezed] || oneSlip(squeeze(name), squeezed) })
	switch {
	case near >= 0:
		return fmt.Sprintf("did you mean %q?", names[near])
	case strings.Contains(key, ".") && slices.Contains(names, "configs"):
		return "a Kafka config goes under configs"
	}
	return "check its indentation; the keys here are " + strings.Join(names, ", ")
}

// squeeze removes what differs between naming conventions.
func squeeze(key string) string {
	return strings.NewReplacer("-", "", "_", "", ".", "", " ", "").Replace(strings.ToLower(key))
}

// oneSlip reports whether two words differ at most by one letter, or by two that are swapped.
func oneSlip(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
