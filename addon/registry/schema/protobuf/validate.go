package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"sluice/addon/registry/schema"
)

var errDamaged = errors.New("the value is cut off or damaged")

// Validate implements schema.Schema. It refuses a field that the message type lacks: the payload
// names its writer's schema, and trailing bytes look just like such a field.
func (s *Schema) Validate(payload []byte) error {
	message, data, err := s.cutType(payload)
	if err != nil {
		return err
	}
	c := checker{types: s.types, budget: schema.PayloadBudget(len(payload))}
	return c.message(message, data, 1)
}

// A checker walks over an encoded message without building it.
type checker struct {
	types  *dynamicpb.Types
	budget schema.Budget
	// decoding is set before a message is decoded. Unknown fields then pass, and the budget also pays
	// for the absent fields, which the JSON shows.
	decoding  bool
	nameBytes int // while decoding: of the field and enum names that the JSON will have
}

func (c *checker) message(message protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > schema.MaxPayloadNesting {
		return schema.ErrPayloadNesting
	}
	if err := c.chargeAbsentFields(message); err != nil {
		return err
	}
	if message.FullName() == anyName {
		if err := c.packedMessage(data, depth); err != nil {
			return err
		}
	}
	required := message.RequiredNumbers()
	var buffer [16]protowire.Number
	present := buffer[:0] // the required fields met so far
	for len(data) > 0 {
		number, wireType, value, rest, err := cutField(data)
		if err != nil {
			return err
		}
		data = rest
		if !c.budget.Spend(1) {
			return schema.ErrPayloadSteps
		}
		field := c.findField(message, number)
		if field == nil {
			if c.decoding || message.ExtensionRanges().Has(number) {
				continue
			}
			return fmt.Errorf("message %s has no field number %d", message.FullName(), number)
		}
		if err := c.field(field, wireType, value, depth); err != nil {
			return schema.InField(string(field.Name()), err)
		}
		if field.Cardinality() == protoreflect.Required {
			present = append(present, number)
		}
	}
	if !c.budget.Spend(required.Len()) {
		return schema.ErrPayloadSteps
	}
	slices.Sort(present)
	for i := range required.Len() {
		if _, found := slices.BinarySearch(present, required.Get(i)); !found {
			return schema.InField(string(message.Fields().ByNumber(required.Get(i)).Name()), errors.New("the required field is missing"))
		}
	}
	return nil
}

func (c *checker) chargeAbsentFields(message protoreflect.MessageDescriptor) error {
	if !c.decoding {
		return nil
	}
	fields := message.Fields()
	if !c.budget.Spend(fields.Len()) {
		return schema.ErrPayloadSteps
	}
	for i := range fields.Len() {
		field := fields.Get(i)
		c.nameBytes += len(field.Name())
		if field.Enum() != nil {
			c.chargeEnumName(field, uint64(field.Enum().Values().Get(0).Number()))
		}
	}
	if c.nameBytes > schema.MaxDocumentBytes {
		return schema.ErrDocumentBytes
	}
	return nil
}

func (c *checker) chargeEnumName(field protoreflect.FieldDescriptor, number uint64) {
	if value := field.Enum().Values().ByNumber(protoreflect.EnumNumber(number)); value != nil {
		c.nameBytes += len(value.Name())
	}
}

func (c *checker) findField(message protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if field := message.Fields().ByNumber(number); field != nil {
		return field
	}
	if extension, err := c.types.FindExtensionByNumber(message.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

// cutField returns the first field of data. The value lacks the length or the end of a group.
func cutField(data []byte) (number protowire.Number, wireType protowire.Type, value, rest []byte, err error) {
	number, wireType, size := protowire.ConsumeTag(data)
	if size < 0 || number > protowire.MaxValidNumber {
		return 0, 0, nil, nil, errors.New("a field's tag is cut off or damaged")
	}
	data = data[size:]
	switch wireType {
	case protowire.BytesType:
		value, size = protowire.ConsumeBytes(data)
	case protowire.StartGroupType:
		value, size = protowire.ConsumeGroup(number, data)
	default:
		size = protowire.ConsumeFieldValue(number, wireType, data)
		value = data[:max(size, 0)]
	}
	if size < 0 {
		return 0, 0, nil, nil, fmt.Errorf("field number %d: %w", number, errDamaged)
	}
	return number, wireType, value, data[size:], nil
}

func (c *checker) field(field protoreflect.FieldDescriptor, wireType protowire.Type, value []byte, depth int) error {
	expected := wireTypeOf(field.Kind())
	switch {
	case wireType != expected && (wireType != protowire.BytesType || !field.IsList() || field.Message() != nil):
		return fmt.Errorf("the value has wire type %d, which is not that of %s", wireType, describeType(field))
	case field.Kind() == protoreflect.GroupKind && !c.budget.Spend(len(value)/2):
		return schema.ErrPayloadSteps // finding the end of each enclosing group has read these bytes again
	case field.Message() != nil:
		return c.message(field.Message(), value, depth+1)
	case field.Kind() == protoreflect.StringKind && !utf8.Valid(value):
		return errors.New("the string is not valid UTF-8")
	case expected == protowire.BytesType:
		return nil
	}
	for len(value) > 0 { // one number, or a packed list
		size := protowire.ConsumeFieldValue(field.Number(), expected, value)
		if size < 0 {
			return errDamaged
		}
		if !c.budget.Spend(1) {
			return schema.ErrPayloadSteps
		}
		if c.decoding && field.Enum() != nil {
			number, _ := protowire.ConsumeVarint(value)
			c.chargeEnumName(field, number)
		}
		value = value[size:]
	}
	return nil
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch encodingOf(kind) {
	case protoreflect.Int64Kind, protoreflect.Sint64Kind:
		return protowire.VarintType
	case protoreflect.Fixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	default:
		return protowire.BytesType
	}
}

// packedMessage checks the contents of a google.protobuf.Any, if the schema knows their type.
func (c *checker) packedMessage(data []byte, depth int) error {
	var url, contents []byte
	for len(data) > 0 {
		number, _, value, rest, err := cutField(data)
		if err != nil {
			return err
		}
		switch number {
		case anyURLNumber:
			url = value
		case anyValueNumber:
			contents = value
		}
		data = rest
	}
	if known, err := c.types.FindMessageByURL(string(url)); err == nil {
		return c.message(known.Descriptor(), contents, depth+1)
	}
	return nil
}
