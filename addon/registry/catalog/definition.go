package catalog

import (
	"crypto/md5" //nolint:gosec // the API defines a GUID as an MD5; equality is never decided by it
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// Definition is what an ID stands for.
type Definition struct {
	Type       schema.Type  `json:"schemaType,omitempty"`
	References []Reference  `json:"references,omitempty"`
	Metadata   *Annotations `json:"metadata,omitempty"`
	// RuleSet holds Rules, in the spelling of the registry that stored them.
	RuleSet json.RawMessage `json:"ruleSet,omitempty"`
	Text    string          `json:"schema"`
}

// Reference names a version of another subject, under the name by which a schema imports it.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"` // in the referrer's context, unless it names one
	Version int32  `json:"version"`
}

func (r Reference) place(context string) place { return place{Within(context, r.Subject), r.Version} }

func (d *Definition) equal(o *Definition) bool {
	return d.Type == o.Type && d.Text == o.Text && slices.Equal(d.References, o.References) &&
		d.Metadata.equal(o.Metadata) && d.rules().equal(o.rules())
}

// GUID identifies a definition across contexts and registries.
type GUID [md5.Size]byte

// guid hashes the text, the references and the metadata, in the order that the API defines. It is the
// GUID of a record that states none, so it leaves out the rules, as earlier releases do.
func (d *Definition) guid() GUID { return d.hash("\x01", nil) }

// guids returns those that find a version. Release 0.3 hashed no mark before the metadata, and
// records may carry the GUID that it issued.
func (v *Version) guids() []GUID {
	if v.Metadata == nil {
		return []GUID{v.GUID}
	}
	return []GUID{v.GUID, v.Whole().hash("", nil)}
}

func (d *Definition) hash(metadataMark string, rules *Rules) GUID {
	h := md5.New() //nolint:gosec // see the import
	// A copy of each whole text would be garbage of the same size class as the texts that are kept. After a
	// load, those would keep many nearly empty pages resident.
	var chunk [4 * md5.BlockSize]byte
	write := func(texts ...string) {
		for _, text := range texts {
			for at := 0; at < len(text); at += len(chunk) {
				h.Write(chunk[:copy(chunk[:], text[at:])])
			}
		}
	}
	write(d.Text)
	for _, r := range d.References {
		write(r.Name, r.Subject)
		h.Write(binary.BigEndian.AppendUint32(nil, uint32(r.Version)))
	}
	if m := d.Metadata; m != nil {
		write(metadataMark)
		for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
			write(path)
			write(m.Tags[path]...)
		}
		for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
			write(name, m.Properties[name])
		}
		write(m.Sensitive...)
	}
	write(rules.hashed()...)
	return GUID(h.Sum(nil))
}

// String returns the GUID in the form of a UUID.
func (g GUID) String() string { return schemawire.FormatGUID(g) }

// Annotations are the metadata of a schema. A nil pointer is empty, and stored ones are immutable.
type Annotations struct {
	Tags       map[string][]string `json:"tags,omitempty"` // by field path; each list is a sorted set
	Properties map[string]string   `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"` // a sorted set
}

// versionProperty repeats the version number in the metadata, so that a client can register the same
// text as a new version.
const versionProperty = "confluent:version"

// property returns a property, or "".
func (m *Annotations) property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

func (m *Annotations) equal(o *Annotations) bool {
	if m == nil {
		m = &Annotations{}
	}
	if o == nil {
		o = &Annotations{}
	}
	return maps.EqualFunc(m.Tags, o.Tags, slices.Equal) && maps.Equal(m.Properties, o.Properties) && slices.Equal(m.Sensitive, o.Sensitive)
}

// matches reports whether the metadata of a request finds that of a stored version. The version
// property counts only if the request has one.
func (m *Annotations) matches(v *Version) bool {
	number := strconv.Itoa(int(v.Number))
	if asked := m.property(versionProperty); asked != "" && asked != number {
		return false
	}
	return m.withVersion(v.Number).equal(v.Metadata.withVersion(v.Number))
}

func (m *Annotations) withVersion(number int32) *Annotations {
	return merge(m, &Annotations{Properties: map[string]string{versionProperty: strconv.Itoa(int(number))}})
}

// merge returns the union of the layers, or nil if all are nil. A later layer's value wins.
func merge(layers ...*Annotations) *Annotations {
	var merged *Annotations
	for _, layer := range layers {
		if layer == nil {
			continue
		}
		if merged == nil {
			merged = &Annotations{Tags: map[string][]string{}, Properties: map[string]string{}}
		}
		for path, tags := range layer.Tags {
			merged.Tags[path] = sortedSet(tags)
		}
		maps.Copy(merged.Properties, layer.Properties)
		merged.Sensitive = sortedSet(slices.Concat(merged.Sensitive, layer.Sensitive))
	}
	return merged
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
