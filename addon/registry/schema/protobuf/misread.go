package protobuf

import (
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"

	"sluice/addon/registry/schema"
)

// Misreads returns how a message of s would change the meaning of data that a message of writer has
// encoded, or "". A field may be added, or removed if its number is reserved, which no later edit can reuse.
func (s *Schema) Misreads(message string, writer *Schema, written string) string {
	ours, _, err := s.findType(message)
	if err != nil {
		return err.Error()
	}
	theirs, _, err := writer.findType(written)
	if err != nil {
		return err.Error()
	}
	return layouts{}.compare(ours, theirs)
}

// layouts has the pairs of messages whose comparison has begun, since types can be recursive.
type layouts map[[2]protoreflect.FullName]bool

func (seen layouts) compare(reader, writer protoreflect.MessageDescriptor) string {
	pair := [2]protoreflect.FullName{reader.FullName(), writer.FullName()}
	if seen[pair] {
		return ""
	}
	seen[pair] = true
	// Those of that package have a JSON form of their own, so that a Duration is no Timestamp.
	if pair[0] != pair[1] && (pair[0].Parent() == "google.protobuf" || pair[1].Parent() == "google.protobuf") {
		return fmt.Sprintf("a %s would be read as a %s", schema.Abbreviate(string(pair[1])), schema.Abbreviate(string(pair[0])))
	}
	for i := range writer.Fields().Len() {
		if change := seen.compareField(reader, writer.Fields().Get(i)); change != "" {
			return change
		}
	}
	for i := range reader.Oneofs().Len() {
		if change := compareOneof(reader.Oneofs().Get(i), writer); change != "" {
			return change
		}
	}
	for i := range reader.RequiredNumbers().Len() {
		if number := reader.RequiredNumbers().Get(i); !writer.RequiredNumbers().Has(number) {
			return fmt.Sprintf("the data may lack the required field %d", number)
		}
	}
	return ""
}

func (seen layouts) compareField(reader protoreflect.MessageDescriptor, old protoreflect.FieldDescriptor) string {
	where := "the field " + schema.Abbreviate(string(old.Name()))
	f := reader.Fields().ByNumber(old.Number())
	switch {
	case f == nil && reader.Fields().ByName(old.Name()) != nil:
		return where + " changes its number"
	case f == nil && !reader.ReservedRanges().Has(old.Number()):
		return fmt.Sprintf("%s is removed without `reserved %d`", where, old.Number())
	case f == nil:
		return ""
	case f.Name() != old.Name():
		return fmt.Sprintf("%s would be read as %s", where, schema.Abbreviate(string(f.Name())))
	case f.Kind() != old.Kind() || f.IsList() != old.IsList() || f.IsMap() != old.IsMap():
		return where + " changes its type"
	case (f.HasDefault() || old.HasDefault()) && !f.Default().Equal(old.Default()):
		return where + " changes its default"
	case old.Message() != nil:
		return seen.compare(f.Message(), old.Message())
	case old.Enum() != nil:
		return compareSymbols(f.Enum(), old.Enum())
	}
	return ""
}

// compareOneof finds two fields that the data may have together. The reader would keep only the last.
func compareOneof(reader protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor) string {
	var first protoreflect.FieldDescriptor
	for i := range reader.Fields().Len() {
		switch old := writer.Fields().ByNumber(reader.Fields().Get(i).Number()); {
		case old == nil:
		case first == nil:
			first = old
		case old.ContainingOneof() == nil || old.ContainingOneof() != first.ContainingOneof():
			return fmt.Sprintf("the fields %s and %s would exclude each other", schema.Abbreviate(string(first.Name())), schema.Abbreviate(string(old.Name())))
		}
	}
	return ""
}

func compareSymbols(reader, writer protoreflect.EnumDescriptor) string {
	for i := range writer.Values().Len() {
		old := writer.Values().Get(i)
		kept := reader.Values().ByName(old.Name())
		if kept == nil && !reader.ReservedRanges().Has(old.Number()) || kept != nil && kept.Number() != old.Number() {
			return fmt.Sprintf("the symbol %s loses its number", schema.Abbreviate(string(old.Name())))
		}
	}
	return ""
}
