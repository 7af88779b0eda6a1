package protobuf

import (
	"encoding/json/jsontext"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"sluice/addon/registry/schema"
	"sluice/internal/strictjson"
	"sluice/protocol/schemawire"
)

// The name and fields of google.protobuf.Any.
const (
	anyName        = "google.protobuf.Any"
	anyURLNumber   = 1
	anyValueNumber = 2
)

// Decode implements schema.Schema. It omits fields that the message type lacks. An Any of a type
// that the schema does not import appears as {"@type": URL, "value": BASE64}.
func (s *Schema) Decode(payload []byte) (_ []byte, err error) {
	defer recoverLibrary(&err)
	descriptor, data, err := s.cutType(payload)
	if err != nil {
		return nil, err
	}
	// The check comes first: it names the damaged field, and bounds what the library will build.
	budget := min(schema.PayloadBudget(len(payload)), schema.MaxDocumentValues)
	c := checker{types: s.types, budget: budget, decoding: true}
	if err := c.message(descriptor, data, 1); err != nil {
		return nil, err
	}
	if c.nameBytes > schema.MaxDocumentBytes {
		return nil, schema.ErrDocumentBytes
	}
	message := dynamicpb.NewMessage(descriptor)
	// The check has also looked for the required fields.
	if err := (proto.UnmarshalOptions{Resolver: s.types, AllowPartial: true}).Unmarshal(data, message); err != nil {
		return nil, libraryError(err)
	}
	if err := s.rewriteOpaqueValues(message, wrapBytes); err != nil {
		return nil, libraryError(err)
	}
	document, err := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, AllowPartial: true, Resolver: opaqueTypes{s.types}}.Marshal(message)
	if err != nil {
		return nil, libraryError(err)
	}
	err = (*jsontext.Value)(&document).Compact() // the library varies its white space on purpose
	return document, err
}

var documentLimits = strictjson.Limits{Bytes: schema.MaxDocumentBytes, Depth: schema.MaxPayloadNesting, Values: schema.MaxDocumentValues}

// Encode implements schema.Schema. The message's name may omit the package.
func (s *Schema) Encode(document []byte, messageName string) (_ []byte, err error) {
	defer recoverLibrary(&err)
	descriptor, indexes, err := s.findType(messageName)
	if err != nil {
		return nil, err
	}
	if err := documentLimits.Check(document); err != nil {
		return nil, schema.Exceeded("%v", err)
	}
	message := dynamicpb.NewMessage(descriptor) // only the last step looks for missing required fields
	if err := (protojson.UnmarshalOptions{Resolver: opaqueTypes{s.types}, AllowPartial: true}).Unmarshal(document, message); err != nil {
		return nil, libraryError(err)
	}
	if err := s.rewriteOpaqueValues(message, unwrapBytes); err != nil {
		return nil, libraryError(err)
	}
	payload, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(schemawire.AppendIndexes(nil, indexes), message)
	if err != nil {
		return nil, libraryError(err)
	}
	return payload, nil
}

// opaqueTypes gives the JSON mapping a BytesValue for each type that the schema does not know. It
// would otherwise refuse the whole message.
type opaqueTypes struct{ *dynamicpb.Types }

func (t opaqueTypes) FindMessageByURL(url string) (protoreflect.MessageType, error) {
	if known, err := t.Types.FindMessageByURL(url); err == nil {
		return known, nil
	}
	return (&wrapperspb.BytesValue{}).ProtoReflect().Type(), nil
}

func wrapBytes(contents []byte) ([]byte, error) { return proto.Marshal(wrapperspb.Bytes(contents)) }

func unwrapBytes(wrapped []byte) ([]byte, error) {
	var contents wrapperspb.BytesValue
	err := proto.Unmarshal(wrapped, &contents)
	return contents.GetValue(), err
}

// rewriteOpaqueValues rewrites the value of each Any whose type the schema does not know.
func (s *Schema) rewriteOpaqueValues(root protoreflect.Message, rewrite func([]byte) ([]byte, error)) error {
	if _, err := s.types.FindMessageByName(anyName); errors.Is(err, protoregistry.NotFound) {
		return nil
	}
	return protorange.Options{Resolver: s.types}.Range(root, func(path protopath.Values) error {
		message, ok := path.Index(-1).Value.Interface().(protoreflect.Message)
		if !ok || message.Descriptor().FullName() != anyName {
			return nil
		}
		fields := message.Descriptor().Fields()
		url, value := message.Get(fields.ByNumber(anyURLNumber)).String(), fields.ByNumber(anyValueNumber)
		if _, err := s.types.FindMessageByURL(url); err == nil || url == "" {
			return nil
		}
		rewritten, err := rewrite(message.Get(value).Bytes())
		message.Set(value, protoreflect.ValueOfBytes(rewritten))
		return err
	}, nil)
}
