// Package elasticmq reads the queues of an ElasticMQ configuration as a set-up file (docs/guides/sqs.md).
// It has no state.
package elasticmq

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/addon/setup"
	"sluice/addon/sqs"
	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/hocon"
	"sluice/addon/sqs/sqswire"
	"sluice/internal/textfile"
)

// IsNamed reports whether a file has the name of an ElasticMQ configuration.
func IsNamed(path string) bool { return strings.EqualFold(filepath.Ext(path), ".conf") }

// defaults are the settings of ElasticMQ to which a file may refer without defining them.
var defaults = []string{
	"node-address.protocol=http", "node-address.host=localhost", "node-address.port=9324", "node-address.context-path=",
	"rest-sqs.enabled=true", "rest-sqs.bind-port=9324", "rest-sqs.bind-hostname=0.0.0.0", "rest-sqs.sqs-limits=strict",
	"aws.region=elasticmq", "aws.accountId=000000000000",
}

// durations maps the keys of a queue that hold a duration to their SQS attributes.
var durations = map[string]struct {
	attribute  string
	maxSeconds int64
}{
	"defaultVisibilityTimeout": {"VisibilityTimeout", attribute.MaxVisibility},
	"delay":                    {"DelaySeconds", sqswire.MaxDelaySeconds},
	"receiveMessageWait":       {"ReceiveMessageWaitTimeSeconds", attribute.MaxWait},
}

// A reader collects the mistakes of a file, so that one run reports them all.
type reader struct {
	path     string
	created  int64 // Unix seconds
	problems []error
	warnings []error
}

// A declaration is a queue in the terms of SQS.
type declaration struct {
	hocon.Value
	name       string // with the suffix of a FIFO queue
	attributes map[string]string
	tags       map[string]string
	target     hocon.Value // the dead-letter queue's name, if it has one
	receives   int64       // before a message goes there
}

// Read returns the queues of a file, and warnings about the keys that have no effect. Each of those, and
// each line of the error, begins with its place. environ has the form of os.Environ.
func Read(path string, environ []string) (f *setup.File, warnings []error, err error) {
	readFile := func(path string) ([]byte, error) { return textfile.ReadFile(path, hocon.MaxBytes) }
	text, readErr := readFile(path)
	info, statErr := os.Stat(path)
	if err := cmp.Or(readErr, statErr); err != nil {
		return nil, nil, fmt.Errorf("cannot read the ElasticMQ configuration: %w", err)
	}
	root, skipped, err := hocon.Parse(hocon.Document{Text: string(text), Path: path, Environ: slices.Concat(defaults, environ), ReadFile: readFile})
	if e, placed := errors.AsType[*hocon.Error](err); placed {
		return nil, nil, setup.Place{Path: path, Line: e.Line}.Wrap(errors.New(e.Message))
	}
	// With the file's time as that of their creation, the next start finds the queues as declared.
	r := &reader{path: path, created: max(info.ModTime().Unix(), 1)}
	for _, include := range skipped {
		r.warn(hocon.Value{Line: include.Line}, "%s", include.Message)
	}
	f = r.file(root)
	return f, r.warnings, errors.Join(r.problems...)
}

func (r *reader) place(v hocon.Value) setup.Place { return setup.Place{Path: r.path, Line: v.Line} }

func (r *reader) fail(at hocon.Value, format string, args ...any) {
	r.problems = append(r.problems, r.place(at).Wrap(fmt.Errorf(format, args...)))
}

func (r *reader) warn(at hocon.Value, format string, args ...any) {
	r.warnings = append(r.warnings, r.place(at).Wrap(fmt.Errorf(format, args...)))
}

func (r *reader) file(root hocon.Value) *setup.File {
	if auto := root.Fields["auto-create-queues"].Fields["enabled"]; r.flag("enabled", auto) {
		r.warn(auto, "auto-create-queues has no effect: declare the queues, or call CreateQueue")
	}
	for _, section := range []string{"topics", "schemas", "users", "acls", "quotas"} {
		switch v, found := root.Fields[section]; {
		case !found:
		case root.Fields["queues"].Kind == hocon.Object: // a set-up file has a list there
			r.warn(v, "%s has no effect, and ElasticMQ ignores it too", section)
		default:
			r.fail(v, "%s belongs in a set-up file; if this is one, end its name in .yaml to see its mistakes", section)
		}
	}
	entries := r.object("queues", root.Fields["queues"])
	if len(entries) == 0 {
		r.warn(root, "the file declares no queues")
	}
	declared := map[string]declaration{}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		d := r.declaration(key, entries[key])
		if first, repeated := declared[d.name]; repeated {
			r.fail(d.Value, "the queue %s is already declared on line %d", d.name, first.Line)
		}
		declared[d.name] = d
	}
	f := new(setup.File)
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		f.Queues = append(f.Queues, r.queue(declared[name], declared))
	}
	return f
}

func (r *reader) declaration(name string, v hocon.Value) declaration {
	d := declaration{Value: v, name: name, attributes: map[string]string{}, tags: map[string]string{}}
	fields := r.object("the queue "+name, v)
	fifo := fields["fifo"]
	if fifo.Kind == hocon.Object {
		r.fail(fifo, `a dot separates keys: write "%s.fifo" in quotes, with fifo = true`, name)
	} else if r.flag("fifo", fifo) {
		d.name = strings.TrimSuffix(name, attribute.FIFOSuffix) + attribute.FIFOSuffix
		d.attributes["FifoQueue"] = "true"
	} else if strings.HasSuffix(name, attribute.FIFOSuffix) {
		r.fail(v, "the queue %s needs fifo = true, because of its name", name)
	}
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		r.field(&d, key, fields[key])
	}
	return d
}

func (r *reader) field(d *declaration, key string, v hocon.Value) {
	switch key {
	case "fifo", "created", "lastModified": // ElasticMQ writes the last two when it saves its queues
	case "contentBasedDeduplication":
		if r.flag(key, v) && d.attributes["FifoQueue"] != "" {
			d.attributes["ContentBasedDeduplication"] = "true"
		}
	case "deadLettersQueue":
		d.target = v.Fields["name"]
		count, err := strconv.ParseFloat(v.Fields["maxReceiveCount"].Text, 32)
		if d.target.Kind != hocon.Text || err != nil || math.IsNaN(count) || math.Abs(count) > math.MaxInt32 {
			r.fail(v, "deadLettersQueue needs a name and a maxReceiveCount, which is a number")
			return
		}
		d.receives = r.bounded("maxReceiveCount", v, int64(count), 1, attribute.MaxReceives)
	case "tags":
		for tag, value := range r.object(key, v) {
			d.tags[tag] = value.Text
			if value.Kind != hocon.Text {
				r.fail(value, "the tag %s must be a text; put a key that has a dot in quotes", tag)
			}
		}
	case "copyTo", "moveTo":
		if v.Text != "" {
			r.warn(v, "%s has no effect, so %s gets none of these messages; several queues can read one topic instead (sluice queue create --topic)", key, v.Text)
		}
	default:
		r.duration(d, key, v)
	}
}

func (r *reader) duration(d *declaration, key string, v hocon.Value) {
	length, valid := v.Duration()
	switch row, known := durations[key]; {
	case !known:
		r.warn(v, "%s is not a setting of a queue, and ElasticMQ ignores it too", key)
	case !valid:
		r.fail(v, "%s must be a duration, such as 10 seconds", key)
	default:
		seconds := r.bounded(key+" in seconds", v, int64(length/time.Second), 0, row.maxSeconds)
		d.attributes[row.attribute] = strconv.FormatInt(seconds, 10)
		if length%time.Second != 0 {
			r.warn(v, "%s is rounded down to %d seconds; a number without a unit is in milliseconds", key, seconds)
		}
	}
}

// bounded returns the nearest number that SQS allows. ElasticMQ checks none in its file.
func (r *reader) bounded(what string, at hocon.Value, n, low, high int64) int64 {
	allowed := min(max(n, low), high)
	if allowed != n {
		r.warn(at, "%s is %d, but SQS allows %d to %d; using %d", what, n, low, high, allowed)
	}
	return allowed
}

// queue applies the rules of CreateQueue. Like ElasticMQ, it allows a dead-letter queue of either type.
func (r *reader) queue(d declaration, declared map[string]declaration) setup.Queue {
	if d.receives != 0 {
		target := cmp.Or(declared[d.target.Text].name, declared[d.target.Text+attribute.FIFOSuffix].name)
		if target == "" || target == d.name {
			r.warn(d.target, "the dead-letter queue %q is not another queue of this file, so %s keeps its messages however often they fail", d.target.Text, d.name)
		} else {
			d.attributes["RedrivePolicy"] = fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, attribute.ARN("", target), d.receives)
		}
	}
	settings, invalid := attribute.Defaults().With(d.attributes)
	settings.TargetARN = "" // so that it has each caller's region
	settings.Created = r.created
	settings.Modified = r.created
	spec, err := sqs.SpecOf(d.name, settings, d.tags)
	if err := cmp.Or(invalid, err); err != nil {
		r.fail(d.Value, "the queue %s: %s", d.name, sqswire.ErrorFrom(err).Message)
	}
	q := setup.QueueOf(spec)
	q.Place = r.place(d.Value)
	q.DeadLetterQueue = settings.Redrive.Target
	return q
}

// object returns the fields of a value, which may be absent.
func (r *reader) object(what string, v hocon.Value) map[string]hocon.Value {
	if v.Kind != hocon.Null && v.Kind != hocon.Object {
		r.fail(v, "%s must be an object, in { }", what)
	}
	return v.Fields
}

// flag returns false for a value that is absent.
func (r *reader) flag(key string, v hocon.Value) bool {
	value, valid := v.Bool()
	if v.Kind != hocon.Null && !valid {
		r.fail(v, "%s must be true or false", key)
	}
	return value
}
