package record

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/protocol/topicpartition"
)

// TestStall waits only while something is on its way, and from the last answer on.
func TestStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		happened := 0
		var s stall
		var transit atomic.Int64
		go s.watch(t.Context(), time.Minute, func() time.Duration { return time.Duration(transit.Load()) }, func() { happened++ })
		time.Sleep(time.Hour)
		s.sent.Add(1)
		s.sent.Add(1)
		time.Sleep(59 * time.Second)
		s.answered.Add(1)
		time.Sleep(59 * time.Second)
		for range 100 { // a slow link
			transit.Add(int64(time.Second))
			time.Sleep(time.Second)
		}
		s.answered.Add(1)
		time.Sleep(time.Hour)
		if synctest.Wait(); happened != 0 {
			t.Fatal("a stall, but everything was answered in time")
		}
		s.sent.Add(1)
		time.Sleep(64 * time.Second)
		if synctest.Wait(); happened != 1 {
			t.Fatalf("%d stalls, want 1", happened)
		}
	})
}

// TestRemaining follows a consumer with --until-end, alone and in a group.
func TestRemaining(t *testing.T) {
	from := func(start int64) map[string]map[int32]connect.Range {
		return map[string]map[int32]connect.Range{"t": {0: {Start: start, End: 3}, 1: {Start: 5, End: 5}}}
	}
	read := func(r *remaining, partition int32, offset int64) bool {
		return r.read(&kgo.Record{Topic: "t", Partition: partition, Offset: offset})
	}
	t.Run("alone", func(t *testing.T) {
		r := &remaining{}
		r.start(from(1), true, false)
		if r.done() || !read(r, 0, 1) || r.done() || !read(r, 0, 2) || !r.done() {
			t.Error("not done after the last record before the end, or before")
		}
		if read(r, 0, 3) || read(r, 1, 5) {
			t.Error("a record after the end was wanted")
		}
	})
	t.Run("a group whose commit has expired", func(t *testing.T) {
		r := &remaining{}
		r.start(from(0), true, true)
		r.deletedBefore(topicpartition.Of("t", 0), 1)
		if !read(r, 0, 1) || r.missed() != nil {
			t.Error("records that were gone before the start count as missed")
		}
		r.deletedBefore(topicpartition.Of("t", 0), 3)
		if r.missed() == nil {
			t.Error("a record that was deleted during the read does not")
		}
	})
	t.Run("following", func(t *testing.T) {
		r := &remaining{}
		r.start(from(3), false, false)
		if !read(r, 0, 3) || r.done() {
			t.Error("a consumer without --until-end ended, or did not want a record")
		}
	})
	t.Run("group", func(t *testing.T) {
		r := &remaining{}
		r.start(from(3), true, true)
		if r.done() {
			t.Error("done before the group has assigned anything")
		}
		r.assigned(t.Context(), nil, map[string][]int32{"t": {0, 1}})
		if r.done() {
			t.Error("done before it is known what the group has committed")
		}
		if _, err := r.starting(t.Context(), map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(2)}}); err != nil || r.done() {
			t.Error("done with a record that is not committed")
		}
		r.revoked(t.Context(), nil, map[string][]int32{"t": {0}})
		if !r.done() {
			t.Error("not done without the partition that has something left")
		}
		r.assigned(t.Context(), nil, nil)
		if !r.done() {
			t.Error("not done when nothing is assigned")
		}
	})
}

// FuzzJSON reads any line, and reads again what it writes.
func FuzzJSON(f *testing.F) {
	for _, line := range []string{
		`{"value":"v"}`, `{"key":"k","value":null}`, `{"keyBase64":"/wA=","value":""}`, `{"partition":3,"timestamp":"2026-01-31T15:04:05.123Z","value":"v"}`,
		`{"headers":[{"key":"h","value":"v"},{"key":"n","value":null},{"key":"b","valueBase64":"/w=="}],"value":"v"}`, `{"key":"k","keyBase64":"aw=="}`, `{"value":1}`, `{} {}`, `{"vlaue":""}`,
	} {
		f.Add(line)
	}
	in := inputOptions{json: true, keepPartition: true}
	f.Fuzz(func(t *testing.T, line string) {
		record, err := in.parse([]byte(line))
		if err != nil {
			return
		}
		if record.Timestamp.IsZero() {
			record.Timestamp = time.UnixMilli(0)
		}
		record.Timestamp = record.Timestamp.UTC().Truncate(time.Millisecond)
		if year := record.Timestamp.Year(); record.Partition < 0 || year < 0 || year > 9999 {
			return // not what a broker gives
		}
		written, err := recordjson.Append(nil, record.Record)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Count(written, []byte{'\n'}) != 1 {
			t.Fatalf("%q is not one line", written)
		}
		again, err := in.parse(written)
		if err != nil {
			t.Fatalf("%s: %v", written, err)
		}
		if diff := cmp.Diff(record.Record, again.Record, cmpopts.IgnoreUnexported(kgo.Record{}), cmpopts.IgnoreFields(kgo.Record{}, "Attrs")); diff != "" {
			t.Fatalf("%s\n%s", written, diff)
		}
	})
}

// TestInput_Limits refuses a line that is too long, and does not take it for the end.
func TestInput_Limits(t *testing.T) {
	next, err := inputOptions{}.open(io.MultiReader(strings.NewReader("short\n"), io.LimitReader(endless{}, lineBytesMax+1)))
	if err != nil {
		t.Fatal(err)
	}
	if r, err := next(); err != nil || string(r.Value) != "short" {
		t.Fatalf("%v, %v", r, err)
	}
	if _, err := next(); err == nil || errors.Is(err, io.EOF) || !strings.Contains(err.Error(), "line 2 is longer") {
		t.Fatalf("%v, want that line 2 is too long", err)
	}
}

func TestLineHolder_PassesOnOnlyLinesWithinTheLimit(t *testing.T) {
	const text = "a line\n\nthe last"
	if err := iotest.TestReader(&lineHolder{from: iotest.OneByteReader(strings.NewReader(text))}, []byte(text)); err != nil {
		t.Error(err)
	}
	for size, want := range map[int64]error{lineBytesMax: nil, lineBytesMax + 1: errRecordTooLong} {
		passed, err := io.Copy(io.Discard, &lineHolder{from: io.LimitReader(endless{}, size)})
		if !errors.Is(err, want) || (passed == size) != (want == nil) || (passed == 0) != (want != nil) {
			t.Errorf("of %d bytes, %d have passed: %v", size, passed, err)
		}
	}
}

func TestSplitLines_AcrossReads(t *testing.T) {
	want := []string{"a long line", "", "b\r", "last"}
	lines := bufio.NewScanner(iotest.OneByteReader(strings.NewReader(strings.Join(want, "\n"))))
	lines.Split(splitLines())
	var got []string
	for lines.Scan() {
		got = append(got, lines.Text())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

func TestInput_LayoutAcceptsALastLineWithoutANewline(t *testing.T) {
	for _, text := range []string{"a\tone", "a\tone\n"} {
		next, err := inputOptions{layout: `%k\t%v\n`}.open(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		if r, err := next(); err != nil || string(r.Value) != "one" {
			t.Errorf("%q: %v, %v", text, r, err)
		}
		if _, err := next(); !errors.Is(err, io.EOF) {
			t.Errorf("%q: %v, want the end", text, err)
		}
	}
}

func TestFetchError_OfAGroupSession(t *testing.T) {
	for cause, goesOn := range map[error]bool{
		&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}: true,
		io.EOF:                         true,
		&kgo.ErrFirstReadEOF{}:         true,
		kerr.UnknownMemberID:           true,
		kerr.GroupAuthorizationFailed:  false,
		kerr.InconsistentGroupProtocol: false,
	} {
		if err := fetchError(new(connect.Client), kgo.NewErrFetch(&kgo.ErrGroupSession{Err: cause})); (err == nil) != goesOn {
			t.Errorf("%v: got %v", cause, err)
		}
	}
}
