package trace

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/internal/brief"
	"sluice/protocol/uuid"
)

const (
	maxBodyBytes   = 8 << 10 // once a body is this long, its lists are truncated
	maxStringBytes = 256
	maxExactInt    = 1<<53 - 1 // JavaScript rounds larger numbers, so they become strings
)

// confidential lists the APIs whose bodies can hold credentials. Even a length could help to guess
// a password, so they are omitted entirely.
var confidential = []kmsg.Key{
	kmsg.SASLAuthenticate, kmsg.AlterUserSCRAMCredentials, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
	kmsg.DescribeDelegationToken, kmsg.Envelope, noderpc.Key,
}

// render encodes a request or response as JSON of bounded size. It shows only the length of byte
// fields, such as records.
func render(message interface{ Key() int16 }) json.RawMessage {
	if slices.Contains(confidential, kmsg.Key(message.Key())) {
		return json.RawMessage(`{"redacted":true}`)
	}
	return appendValue(nil, reflect.ValueOf(message))
}

func appendValue(dst []byte, v reflect.Value) []byte {
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
		return append(dst, "null"...)
	case v.Kind() == reflect.Struct:
		return appendStruct(dst, v)
	case v.Type() == reflect.TypeFor[[]byte]():
		return fmt.Appendf(dst, `"%d bytes"`, v.Len())
	case v.Type() == reflect.TypeFor[[16]byte]():
		return strconv.AppendQuote(dst, uuid.UUID(v.Interface().([16]byte)).String())
	case v.Kind() == reflect.Slice:
		return appendList(dst, v)
	case v.Kind() == reflect.Bool:
		return strconv.AppendBool(dst, v.Bool())
	case v.CanInt() && -maxExactInt <= v.Int() && v.Int() <= maxExactInt:
		return strconv.AppendInt(dst, v.Int(), 10)
	}
	text, _ := json.Marshal(shorten(fmt.Sprint(v))) // a string always encodes
	return append(dst, text...)
}

func appendStruct(dst []byte, v reflect.Value) []byte {
	dst, separator := append(dst, '{'), ""
	for field, value := range v.Fields() {
		if field.IsExported() && field.Name != "UnknownTags" && field.Name != "Version" {
			dst, separator = appendValue(fmt.Appendf(dst, "%s%q:", separator, field.Name), value), ","
		}
	}
	return append(dst, '}')
}

func appendList(dst []byte, v reflect.Value) []byte {
	dst = append(dst, '[')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if len(dst) > maxBodyBytes {
			return fmt.Appendf(dst, `"%d more"]`, v.Len()-i)
		}
		dst = appendValue(dst, v.Index(i))
	}
	return append(dst, ']')
}

func shorten(s string) string {
	return brief.Text(s, maxStringBytes)
}
