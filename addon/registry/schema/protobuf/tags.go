package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// The options whose field "tags" holds the tags of a message and of a field.
const (
	messageMeta = "(confluent.message_meta)"
	fieldMeta   = "(confluent.field_meta)"
)

// TagSites implements schema.Tagger. A path has the names of the enclosing messages, without the package.
// A request may put a oneof's name before that of its field.
func (s *Schema) TagSites() (_ *schema.Sites, err error) {
	defer recoverLibrary(&err)
	parsed, err := newCompiler(nil).parseText(rootPath, s.canonical)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	w := siteWalk{p: newPrinter(file, parsed, false)}
	w.p.edited = map[optionsMessage][]option{}
	w.sites = &schema.Sites{Text: func() string { return w.p.file(file) }}
	w.visit(file.GetMessageType(), "")
	return w.sites, nil
}

type siteWalk struct {
	p     *printer
	sites *schema.Sites
}

func (w siteWalk) visit(messages []*descriptorpb.DescriptorProto, scope string) {
	for _, message := range messages {
		if message.GetOptions().GetMapEntry() {
			continue
		}
		path := scope + message.GetName()
		message.Options = cmp.Or(message.Options, &descriptorpb.MessageOptions{})
		w.add(message.Options, messageMeta, schema.Entity{Path: path, Type: schema.RecordEntity}, schema.Entity{})
		for _, field := range message.GetField() {
			var alias schema.Entity
			if inOneof(field) {
				oneof := message.GetOneofDecl()[field.GetOneofIndex()].GetName()
				alias = schema.Entity{Path: path + "." + oneof + "." + field.GetName(), Type: schema.FieldEntity}
			}
			field.Options = cmp.Or(field.Options, &descriptorpb.FieldOptions{})
			w.add(field.Options, fieldMeta, schema.Entity{Path: path + "." + field.GetName(), Type: schema.FieldEntity}, alias)
		}
		w.visit(message.GetNestedType(), path+".")
	}
}

func (w siteWalk) add(declared optionsMessage, name string, entity, alias schema.Entity) {
	site := schema.Site{Entity: entity, Alias: alias}
	others, meta := cutMeta(w.p.options(declared), name)
	tags, rest := split(meta, func(o option) bool { return o.name == "tags" })
	for _, o := range tags {
		if !o.value.isList {
			site.Tags = append(site.Tags, o.value.literal)
		}
		for _, item := range o.value.items {
			site.Tags = append(site.Tags, item.value.literal)
		}
	}
	site.Set = func(tags []string) {
		list := optionValue{isList: true}
		for _, tag := range tags {
			list.items = append(list.items, option{value: optionValue{text: quote(tag)}})
		}
		fields := slices.Clone(rest)
		if len(tags) > 0 {
			fields = append(fields, option{"tags", list})
		}
		w.p.edited[declared] = others
		if len(fields) > 0 {
			w.p.edited[declared] = append(others, option{name, optionValue{items: fields}})
		}
	}
	w.sites.Add(site)
}

// cutMeta separates the fields of one option from the other options. The text may set them together, or
// one by one.
func cutMeta(all []option, name string) (others, fields []option) {
	for _, o := range all {
		switch field, isField := strings.CutPrefix(o.name, name+"."); {
		case o.name == name:
			fields = append(fields, o.value.items...)
		case isField:
			fields = append(fields, option{field, o.value})
		default:
			others = append(others, o)
		}
	}
	return others, fields
}

// HasField implements schema.FieldChecker.
func (s *Schema) HasField(name string) bool {
	for i := range s.file.Messages().Len() {
		if s.file.Messages().Get(i).Fields().ByName(protoreflect.Name(name)) != nil {
			return true
		}
	}
	return false
}

// CheckFields implements schema.FieldChecker. The file must link with only the files that it imports.
func (s *Schema) CheckFields() error { return s.strictFault }
