package codec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// eachRequestVersion calls f for every request that kmsg knows, in every version.
func eachRequestVersion(f func(request kmsg.Request, name string)) {
	for key := range int16(kmsg.MaxKey + 1) {
		request := kmsg.RequestForKey(key)
		if request == nil {
			continue
		}
		for version := range request.MaxVersion() + 1 {
			request := kmsg.RequestForKey(key)
			request.SetVersion(version)
			f(request, fmt.Sprintf("%s v%d", kmsg.NameForKey(key), version))
		}
	}
}

// fill sets every field below v at random; arrays get up to three elements.
func fill(v reflect.Value, random *rand.Rand) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.Name != "Version" && field.Name != "UnknownTags" {
				fill(v.Field(i), random)
			}
		}
	case reflect.Slice:
		n := random.IntN(4)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(v.Index(i), random)
		}
	case reflect.Pointer:
		if random.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), random)
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), random)
		}
	case reflect.String:
		v.SetString([]string{"", "a", "topic", string(make([]byte, 200))}[random.IntN(4)])
	case reflect.Bool:
		v.SetBool(random.IntN(2) == 1)
	case reflect.Float64:
		v.SetFloat(random.Float64())
	case reflect.Uint8, reflect.Uint16:
		v.SetUint(random.Uint64() >> 48)
	default:
		v.SetInt(int64(random.Uint64()))
	}
}

// A derived layout consumes exactly what kmsg encodes, in every version of every request.
func TestLayout_FollowsTheEncoder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	eachRequestVersion(func(request kmsg.Request, name string) {
		for range 30 {
			fill(reflect.ValueOf(request).Elem(), random)
			body := request.AppendTo(nil)
			w := walker{b: body, limit: 1 << 30}
			w.walk(layoutOf(request))
			if w.malformed || len(w.b) > 0 {
				t.Errorf("%s: bad %v, %d of %d bytes left", name, w.malformed, len(w.b), len(body))
				return
			}
		}
	})
}

// A string one byte over the limit is rejected in every field of every flexible request.
func TestDecode_LongText(t *testing.T) {
	longest := strings.Repeat("x", MaxStringBytes)
	// kmsg refuses to encode a longer string, so the test edits the encoded request.
	compact := func(s string) []byte { return append(binary.AppendUvarint(nil, uint64(len(s)+1)), s...) }
	charge := func(int) bool { return true }
	found := 0
	eachRequestVersion(func(request kmsg.Request, name string) {
		if !request.IsFlexible() {
			return // two bytes cannot say a longer length
		}
		for _, text := range texts(reflect.ValueOf(request).Elem(), "") {
			refused := func(body []byte) bool {
				into := kmsg.RequestForKey(request.Key())
				into.SetVersion(request.GetVersion())
				return DecodeRequest(into, body, anyResponse, charge) != nil
			}
			text.value.SetString(longest)
			body := request.AppendTo(nil)
			text.value.SetString("")
			present := len(body) > MaxStringBytes
			if !present || text.name == ".ClusterID" && (request.Key() == int16(kmsg.Fetch) || request.Key() == int16(kmsg.FetchSnapshot)) {
				continue // the version has no such field, or as a tagged one
			}
			found++
			if refused(body) {
				t.Errorf("%s: %s of %d bytes is refused", name, text.name, MaxStringBytes)
			}
			if !refused(bytes.Replace(body, compact(longest), compact(longest+"x"), 1)) {
				t.Errorf("%s: %s of %d bytes is taken", name, text.name, MaxStringBytes+1)
			}
		}
	})
	if found < 400 {
		t.Errorf("only %d texts were tried", found)
	}
}

type textField struct {
	name  string
	value reflect.Value
}

// texts finds every string below v, and gives each array one element and each pointer a value for that.
func texts(v reflect.Value, name string) (found []textField) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("")
		return []textField{{name, v}}
	case reflect.Pointer:
		v.Set(newDefault(v.Type().Elem()))
		return texts(v.Elem(), name)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(elements(v.Type(), 1))
			return texts(v.Index(0), name)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.Name != "Version" && field.Name != "UnknownTags" {
				found = append(found, texts(v.Field(i), name+"."+field.Name)...)
			}
		}
	}
	return found
}

// The walker terminates and accepts whatever kmsg does, except invalid nulls and long strings.
func FuzzLayout(f *testing.F) {
	eachRequestVersion(func(request kmsg.Request, _ string) {
		if request.GetVersion() == request.MaxVersion() {
			f.Add(request.Key(), request.GetVersion(), request.AppendTo(nil))
		}
	})
	f.Add(int16(3), int16(12), []byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		request := kmsg.RequestForKey(key)
		if request == nil || version < 0 || version > request.MaxVersion() || len(body) > MaxStringBytes {
			return
		}
		request.SetVersion(version)
		w := walker{b: body, limit: 1 << 20}
		w.walk(layoutOf(request))
		// What kmsg read null as is empty when it is encoded again.
		if w.malformed && request.ReadFrom(body) == nil && bytes.HasPrefix(body, request.AppendTo(nil)) {
			t.Errorf("kmsg decodes what the layout of %s v%d calls bad", kmsg.NameForKey(key), version)
		}
	})
}
