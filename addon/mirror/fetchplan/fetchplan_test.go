package fetchplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

// TestPlans runs testdata/*.txt. A topic's name is one letter, which is also the first byte of its ID.
func TestPlans(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var session Session
		size := NewSize(8, 100*time.Millisecond)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			number := func(key string) (n int) {
				d.MaybeScanArgs(t, key, &n)
				return n
			}
			switch d.Cmd {
			case "request":
				return request(t, &session, d.Input)
			case "response":
				r := &kmsg.FetchResponse{SessionID: int32(number("session")), ThrottleMillis: int32(number("throttle")), ErrorCode: int16(number("error"))}
				return respond(t, &session, r, d.Input, d.HasArg("by-id"))
			case "no-response":
				session.Restart()
				size.Failed()
			case "received":
				size.Responded(number("kib")<<10, time.Duration(number("ms"))*time.Millisecond, d.HasArg("throttled"))
			}
			return fmt.Sprint(size.Next(int64(number("rate")))>>10, " KiB")
		})
	})
}

func request(t *testing.T, s *Session, input string) string {
	var wanted []Want
	for word := range strings.FieldsSeq(input) {
		var w Want
		if _, err := fmt.Sscanf(word, "%1s-%d@%d", &w.Partition.Topic, &w.Partition.Index, &w.Position.Offset); err != nil {
			t.Fatal(err)
		}
		w.Partition.TopicID = uuid.UUID{word[0]}
		wanted = append(wanted, w)
	}
	r := s.Request(wanted)
	var words []string
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			words = append(words, fmt.Sprintf(" %s-%d@%d", topic.Topic, p.Partition, p.FetchOffset))
		}
	}
	for _, topic := range r.ForgottenTopics {
		for _, index := range topic.Partitions {
			words = append(words, fmt.Sprintf(" forget:%s-%d", topic.Topic, index))
		}
	}
	slices.Sort(words)
	return fmt.Sprintf("session=%d epoch=%d%s", r.SessionID, r.SessionEpoch, strings.Join(words, ""))
}

func respond(t *testing.T, s *Session, r *kmsg.FetchResponse, input string, byID bool) string {
	for line := range strings.Lines(input) {
		var topic kmsg.FetchResponseTopic
		var p kmsg.FetchResponseTopicPartition
		if _, err := fmt.Sscanf(line, "%1s-%d end=%d error=%d", &topic.Topic, &p.Partition, &p.HighWatermark, &p.ErrorCode); err != nil {
			t.Fatal(err)
		}
		if byID {
			topic = kmsg.FetchResponseTopic{TopicID: uuid.UUID{line[0]}}
		}
		topic.Partitions = append(topic.Partitions, p)
		r.Topics = append(r.Topics, topic)
	}
	answers, err := s.Read(r)
	if err != nil {
		return strings.Split(err.Error(), ":")[0]
	}
	var words []string
	for _, a := range answers {
		answered := fmt.Sprint("end=", a.HighWatermark)
		if a.ErrorCode != 0 {
			answered = fmt.Sprint("error=", a.ErrorCode)
		}
		words = append(words, map[AnswerKind]string{Missing: "missing", Withheld: "withheld", Answered: answered}[a.Kind])
	}
	return strings.Join(words, " ")
}
