package schemas

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
)

// A story is a list of requests that depends only on its seed. It has a context to itself, so that
// its IDs do not depend on other stories.
type story []request

type request struct {
	method, path string
	body         any // sent as JSON, unless nil
}

// The variants of a seed that are the two versions of a schema.
const oldVariant, editedVariant = 1, 2

// storyKinds are the generators of stories. context is the prefix of the story's subjects.
var storyKinds = []struct {
	name string
	tell func(context string, seed uint64) story
}{
	{"api", func(context string, seed uint64) story { return apiStory(context, seed, 40) }},
	{"avro", avroStory},
	{"json", jsonStory},
	{"protobuf", protobufStory},
}

// evolution stores the old version in both forms, and then tries the new one in both directions.
func evolution(context string, config, old, edited object) story {
	plain, normal := context+"plain", context+"normal"
	return story{
		{"PUT", "/config/" + plain, config},
		{"POST", "/subjects/" + plain + "/versions", old},
		{"POST", "/subjects/" + normal + "/versions?normalize=true", old},
		{"POST", "/subjects/" + plain, old},
		{"POST", "/subjects/" + normal + "?normalize=true", edited},
		{"POST", "/compatibility/subjects/" + plain + "/versions/latest?verbose=true", edited},
		{"PUT", "/config/" + normal, object{"compatibility": "FORWARD"}},
		{"POST", "/subjects/" + normal + "/versions?normalize=true", edited},
	}
}

func avroStory(context string, seed uint64) story {
	version := func(variant uint64) object { return object{"schema": toJSON(avroVersion(seed, variant).json)} }
	// Confluent's normalization moves a type without a namespace into that of its parent.
	for strings.Contains(fmt.Sprint(version(oldVariant), version(editedVariant)), `"namespace":""`) {
		seed += 1 << 32
	}
	return evolution(context, object{"compatibility": "BACKWARD"}, version(oldVariant), version(editedVariant))
}

func jsonStory(context string, seed uint64) story {
	version := func(variant uint64) object {
		return object{"schemaType": "JSON", "schema": toJSON(jsonVersion(seed, variant))}
	}
	config := object{"compatibility": "BACKWARD", "compatibilityPolicy": []string{"LENIENT", "STRICT", "STRICT"}[seed%3]}
	return evolution(context, config, version(oldVariant), version(editedVariant))
}

func protobufStory(context string, seed uint64) story {
	var imports story
	imported := func(name, subject, text string) object {
		imports = append(imports, request{"POST", "/subjects/" + context + subject + "/versions", object{"schemaType": "PROTOBUF", "schema": text}})
		return object{"name": name, "subject": subject, "version": 1}
	}
	rules := imported("rules.proto", "rules", optionsFile)
	name := "money.proto"
	if seed%7 == 0 {
		name = "not-the-path.proto"
	}
	version := func(variant uint64) object {
		file, money := protobufVersion(seed, variant)
		return object{"schemaType": "PROTOBUF", "schema": file, "references": []any{rules, imported(name, fmt.Sprint("money", variant), money)}}
	}
	old, edited := version(oldVariant), version(editedVariant)
	return append(imports, evolution(context, object{"compatibility": "BACKWARD"}, old, edited)...)
}

// apiStory sends random requests about a few subjects and small schemas. It has either modes or
// metadata: in a read-only subject, only Sluice finds a version by the metadata that it inherited.
func apiStory(context string, seed uint64, length int) (s story) {
	random := rand.New(rand.NewPCG(seed, 0))
	deletions, hasModes := 0, seed%2 == 0
	for range length {
		subject := context + pick(random, "a", "a", "b")
		version := pick(random, "1", "1", "2", "3", "latest", "latest", "0")
		id := fmt.Sprint(1 + random.IntN(4))
		deleted := pick(random, "", "?deleted=true")
		switch kind := random.IntN(20); {
		case kind < 6:
			s = append(s, request{"POST", "/subjects/" + subject + "/versions", smallSchema(random, deletions, !hasModes)})
		case kind < 8:
			s = append(s, request{"POST", pick(random,
				"/subjects/"+subject+deleted,
				"/compatibility/subjects/"+subject+"/versions/"+version,
				"/compatibility/subjects/"+subject+"/versions?verbose=true",
			), smallSchema(random, deletions, !hasModes)})
		case kind < 10:
			deletions++
			s = append(s, request{"DELETE", "/subjects/" + subject + pick(random, "", "/versions/"+version) + pick(random, "", "", "?permanent=true"), nil})
		case kind < 12:
			s = append(s, settingsRequest(random, pick(random, subject, subject, context), context, hasModes))
		default:
			s = append(s, request{"GET", pick(random,
				"/subjects?subjectPrefix="+context+pick(random, "", "&deleted=true", "&deletedOnly=true"),
				"/schemas?subjectPrefix="+context+pick(random, "", "&deleted=true", "&latestOnly=true"),
				"/subjects/"+subject+"/versions"+deleted,
				"/subjects/"+subject+"/versions/"+version+deleted,
				"/subjects/"+subject+"/versions/"+version+pick(random, "/schema", "/referencedby"),
				"/schemas/ids/"+id+pick(random, "/versions", "/subjects")+"?subject="+context,
				pick(random, "/config/", "/mode/")+subject+pick(random, "", "?defaultToGlobal=true"),
			), nil})
		}
	}
	return s
}

// smallSchema gives a schema with a reference a new text after each deletion. Confluent's server
// remembers a text that it has parsed, even if what that refers to is gone.
func smallSchema(random *rand.Rand, deletions int, withMetadata bool) object {
	plain := object{"schema": `{"type":"record","name":"R","fields":[]}`}
	annotated := maps.Clone(plain)
	if withMetadata {
		annotated["metadata"] = object{"properties": object{"owner": "x"}}
	}
	record := func(name string, fields ...object) string {
		return toJSON(object{"type": "record", "name": name, "fields": append([]object{}, fields...)})
	}
	return pick(random,
		plain, plain, annotated,
		object{"schema": record("R", object{"name": "a", "type": "int", "default": 0})},
		object{"schema": record("R", object{"name": "a", "type": "long"})},
		object{"schema": record("R", object{"name": "b", "type": "string", "default": ""})},
		object{"schema": record("Outer", object{"name": "r", "type": "R", "doc": fmt.Sprint(deletions)}), "references": []object{{"name": "R", "subject": "a", "version": 1}}},
		object{"schema": `{"type":"string"}`, "schemaType": "JSON"},
		object{"schema": `{"type":"unknown"}`},
	)
}

// settingsRequest gives every config a level, and a context's nothing else. In Confluent's server, a
// subject with a config inherits no setting at all.
func settingsRequest(random *rand.Rand, scope, context string, hasModes bool) request {
	config := object{"compatibility": pick(random, "none", "NONE", "FULL", "backward_transitive", "sideways")}
	if scope != context {
		maps.Copy(config, pick(random, nil, object{"normalize": pick[any](random, true, false, nil)}, object{"compatibilityPolicy": pick(random, "lenient", "STRICT")}))
	}
	modes := []string{"READWRITE", "readwrite", "sideways"}
	if hasModes {
		modes = append(modes, "READONLY")
	}
	return pick(random,
		request{"PUT", "/config/" + scope, config},
		request{"PUT", "/config/" + scope, config},
		request{"PUT", "/mode/" + scope, object{"mode": pick(random, modes...)}},
		request{"DELETE", pick(random, "/config/", "/mode/") + scope, nil},
	)
}
