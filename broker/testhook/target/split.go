package target

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// identity lists the fields by which a client matches a result to an element of its request.
var identity = []string{
	"Topic", "TopicID", "Partition", "Group", "GroupID", "Key", "TransactionalID", "ProducerID",
	"ResourceType", "ResourceName", "User",
}

// unknownAsMinusOne lists the fields that Kafka sets to -1 in a failed result.
var unknownAsMinusOne = []string{"BaseOffset", "Offset", "HighWatermark", "LowWatermark", "NodeID", "Port"}

// Split removes the matching targets from a request and returns a response in which they fail with
// the error code. If rest is true, the caller serves what remains and calls Merge. A request whose
// response has no results per target fails as a whole.
func (r Resolver) Split(request kmsg.Request, match func(Target) bool, code int16) (failures kmsg.Response, rest bool) {
	failures = request.ResponseKind()
	in, out := reflect.ValueOf(request).Elem(), reflect.ValueOf(failures).Elem()
	s := splitter{r, match, code}
	failed, rest := s.split(in, out, r.enter(Target{Partition: NoPartition}, in, list{}))
	if !failed {
		s.fail(out)
	}
	return failures, failed && rest
}

type splitter struct {
	Resolver
	match func(Target) bool
	code  int16
}

// split moves the matching parts of in to out. It reports whether any part failed, and whether any
// is left.
func (s splitter) split(in, out reflect.Value, t Target) (failed, rest bool) {
	for _, l := range lists {
		elements, results := field(in, l.name), field(out, l.results)
		if elements.Kind() != reflect.Slice || l.results != "" && (!results.IsValid() || !hasErrorCode(results.Type())) {
			continue
		}
		kept := elements.Slice(0, 0)
		for _, element := range elements.Seq2() {
			result := out
			if results.IsValid() {
				result = newResult(results.Type().Elem(), element, l)
			}
			elementFailed, elementRest := s.split(element, result, s.enter(t, element, l))
			if elementFailed && results.IsValid() {
				results.Set(reflect.Append(results, result))
			}
			if elementRest {
				kept = reflect.Append(kept, element)
			}
			failed, rest = failed || elementFailed, rest || elementRest
		}
		elements.Set(kept)
	}
	if s.match(t) {
		s.fail(out)
		return true, false
	}
	return failed, rest || !failed
}

func (s splitter) fail(result reflect.Value) {
	assign(field(result, "ErrorCode"), reflect.ValueOf(s.code))
	for _, name := range unknownAsMinusOne {
		if f := field(result, name); f.CanInt() {
			f.SetInt(-1)
		}
	}
	for _, name := range []string{"RecordBatches", "Records"} { // librdkafka rejects null records
		assign(field(result, name), reflect.ValueOf([]byte{}))
	}
}

// hasErrorCode reports whether a list of results has an error code at any depth.
func hasErrorCode(results reflect.Type) bool {
	if results.Kind() != reflect.Slice || results.Elem().Kind() != reflect.Struct {
		return false
	}
	return slices.ContainsFunc(reflect.VisibleFields(results.Elem()), func(f reflect.StructField) bool {
		return f.Name == "ErrorCode" || hasErrorCode(f.Type)
	})
}

// newResult returns a result with default values and the identity of a request's element.
func newResult(t reflect.Type, element reflect.Value, l list) reflect.Value {
	result := reflect.New(t).Elem()
	result.Addr().Interface().(interface{ Default() }).Default()
	if element.Kind() != reflect.Struct {
		assign(field(result, l.scalar), element)
	}
	for _, name := range identity {
		assign(field(result, name), field(element, name))
	}
	assign(field(result, "User"), field(element, "Name"))     // AlterUserScramCredentials
	assign(field(result, "Entity"), field(element, "Entity")) // AlterClientQuotas
	return result
}

// assign copies a value between fields of equivalent types, if both exist.
func assign(to, from reflect.Value) {
	switch from = reflect.Indirect(from); {
	case !to.IsValid() || !from.IsValid():
	case to.Kind() == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		assign(to.Elem(), from)
	case to.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(to.Type(), from.Len(), from.Len()))
		for i := range from.Len() {
			assign(to.Index(i), from.Index(i))
		}
	default:
		to.Set(from.Convert(to.Type()))
	}
}

// Merge adds the failures from Split to the response to the rest of the request.
func Merge(response, failures kmsg.Response) {
	merge(reflect.ValueOf(response).Elem(), reflect.ValueOf(failures).Elem())
}

func merge(into, failures reflect.Value) {
	for i := range into.NumField() {
		results := into.Field(i)
		if !hasErrorCode(results.Type()) {
			continue
		}
		served := results.Len()
		for _, failure := range failures.Field(i).Seq2() {
			if same := find(results.Slice(0, served), failure); same.IsValid() {
				merge(same, failure)
			} else {
				results.Set(reflect.Append(results, failure))
			}
		}
	}
}

// find returns the result with the identity of failure. A handler may fill in both the name and the
// ID of a topic, whereas failure has only the one that the request had.
func find(results, failure reflect.Value) reflect.Value {
	if code := field(failure, "ErrorCode"); code.IsValid() && !code.IsZero() {
		return reflect.Value{} // it failed as a whole, so the handler never saw it
	}
	for _, result := range results.Seq2() {
		if !slices.ContainsFunc(identity, func(name string) bool {
			want := reflect.Indirect(field(failure, name))
			return want.IsValid() && !want.IsZero() && !want.Equal(reflect.Indirect(field(result, name)))
		}) {
			return result
		}
	}
	return reflect.Value{}
}
