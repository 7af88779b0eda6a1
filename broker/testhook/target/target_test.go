package target

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/codec"
)

var names = Resolver(func(id [16]byte) string { return string(id[:1]) })

// fill gives every list two elements, named a and b or numbered 0 and 1.
func fill(v reflect.Value, n int) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				fill(value, n)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		fill(v.Index(0), 0)
		fill(v.Index(1), 1)
	case reflect.Array:
		v.Index(0).SetUint(uint64('a' + n))
	case reflect.String:
		v.SetString(string(rune('a' + n)))
	case reflect.Int32:
		v.SetInt(int64(n))
	}
}

func sample(t *testing.T, key, version int16) kmsg.Request {
	full, decoded := kmsg.RequestForKey(key), kmsg.RequestForKey(key)
	fill(reflect.ValueOf(full).Elem(), 0)
	full.SetVersion(version)
	decoded.SetVersion(version)
	if err := decoded.ReadFrom(full.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	return decoded
}

func TestSplit_EveryAPIAndVersion(t *testing.T) {
	matches := map[string]func(Target) bool{
		"all":       func(Target) bool { return true },
		"group":     func(t Target) bool { return t.Group == "a" },
		"topic":     func(t Target) bool { return t.Topic == "b" },
		"partition": func(t Target) bool { return t.Topic == "b" && t.Partition == 1 },
	}
	for key := range int16(kmsg.MaxKey + 1) {
		for version := range kmsg.RequestForKey(key).MaxVersion() + 1 {
			if key == int16(kmsg.DescribeLogDirs) && version < 3 {
				continue // only directories have error codes, so the response is empty, as in Kafka
			}
			for by, match := range matches {
				name := fmt.Sprintf("%s v%d by %s", kmsg.NameForKey(key), version, by)
				request := sample(t, key, version)
				before := names.Of(request)
				if !slices.ContainsFunc(before, match) {
					continue
				}
				failures, rest := names.Split(request, match, 7)
				decoded := request.ResponseKind()
				if err := decoded.ReadFrom(failures.AppendTo(nil)); err != nil || !codec.HasCode(decoded, 7) {
					t.Errorf("%s: %v, %+v", name, err, decoded)
				}
				if left := names.Of(request); rest && !slices.Equal(left, slices.DeleteFunc(before, match)) {
					t.Errorf("%s leaves %v", name, left)
				}
				fill(reflect.ValueOf(decoded).Elem(), 0)
				names.Of(decoded) // the trace passes any response
			}
		}
	}
}

func TestMerge_ListsEachTargetOnce(t *testing.T) {
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.ListOffsets, kmsg.OffsetCommit, kmsg.ShareAcknowledge} {
		version := key.Request().MaxVersion()
		topics := func(t Target) bool { return t.Topic != "" }
		want, _ := names.Split(sample(t, int16(key), version), topics, 7)
		request := sample(t, int16(key), version)
		failures, _ := names.Split(request, func(t Target) bool { return t.Partition == 1 }, 7)
		got, _ := names.Split(request, topics, 7)
		if Merge(got, failures); !bytes.Equal(got.AppendTo(nil), want.AppendTo(nil)) {
			t.Errorf("%s: got %+v, want %+v", key.Name(), got, want)
		}
	}
}

func TestScopeOf_CoversEveryTarget(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		scope := ScopeOf(key)
		for version := range kmsg.RequestForKey(key).MaxVersion() + 1 {
			for _, got := range names.Of(sample(t, key, version)) {
				if got.Group != "" && !scope.Group || got.Topic != "" && !scope.Topic || got.Partition != NoPartition && !scope.Partition {
					t.Errorf("%s v%d: %+v is outside %+v", kmsg.NameForKey(key), version, got, scope)
				}
			}
		}
	}
}
