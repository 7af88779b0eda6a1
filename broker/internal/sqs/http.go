package sqs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"

	"sluice/broker/internal/sqs/sqswire"
	"sluice/internal/strictjson"
)

const (
	contentType  = "application/x-amz-json-1.0"
	targetPrefix = "AmazonSQS."

	// maxBodyBytes leaves room for a largest message in which every character is escaped.
	maxBodyBytes = 8 << 20
	// maxBufferedBytes limits the bodies of all requests in progress.
	maxBufferedBytes = 256 << 20
	// requestTimeout covers the longest poll and a leader change, and is below the SDKs' 60 seconds.
	requestTimeout = 45 * time.Second
)

// bodyLimits are far above the largest valid request, a batch of ten messages with ten attributes each.
var bodyLimits = strictjson.Limits{Bytes: maxBodyBytes, Depth: 16, Length: 1000, Values: 10_000}

// An action decodes its input from a body, and returns its output.
type action func(c *call, body []byte) (any, error)

// actions is the only list of the API's actions.
var actions = map[string]action{
	"CreateQueue":                  serve((*call).createQueue),
	"DeleteQueue":                  serve((*call).deleteQueue),
	"PurgeQueue":                   serve((*call).purgeQueue),
	"GetQueueUrl":                  serve((*call).getQueueURL),
	"ListQueues":                   serve((*call).listQueues),
	"ListDeadLetterSourceQueues":   serve((*call).listDeadLetterSourceQueues),
	"GetQueueAttributes":           serve((*call).getQueueAttributes),
	"SetQueueAttributes":           serve((*call).setQueueAttributes),
	"TagQueue":                     serve((*call).tagQueue),
	"UntagQueue":                   serve((*call).untagQueue),
	"ListQueueTags":                serve((*call).listQueueTags),
	"SendMessage":                  serve((*call).sendMessage),
	"SendMessageBatch":             serve((*call).sendMessageBatch),
	"ReceiveMessage":               serve((*call).receiveMessage),
	"DeleteMessage":                serve((*call).deleteMessage),
	"DeleteMessageBatch":           serve((*call).deleteMessageBatch),
	"ChangeMessageVisibility":      serve((*call).changeMessageVisibility),
	"ChangeMessageVisibilityBatch": serve((*call).changeMessageVisibilityBatch),
	"StartMessageMoveTask":         serve((*call).startMessageMoveTask),
	"CancelMessageMoveTask":        serve((*call).cancelMessageMoveTask),
	"ListMessageMoveTasks":         serve((*call).listMessageMoveTasks),
	"AddPermission":                refusePermissions,
	"RemovePermission":             refusePermissions,
}

// none is the output of an action that has none.
type none struct{}

func serve[In, Out any](handle func(*call, *In) (Out, error)) action {
	return func(c *call, body []byte) (any, error) {
		var in In
		if err := decode(body, &in); err != nil {
			return nil, err
		}
		return handle(c, &in)
	}
}

func refusePermissions(*call, []byte) (any, error) {
	return nil, sqswire.UnsupportedOperation.Errorf("Sluice has no IAM permissions. Grant access with Kafka ACLs: sluice acl --help.")
}

// decode refuses the text that package json would replace with U+FFFD, and so change a message.
func decode(body []byte, in any) error {
	if !utf8.Valid(body) || hasLoneSurrogate(body) {
		return sqswire.InvalidMessageContents.Errorf("The request is not valid Unicode.")
	}
	if err := json.Unmarshal(body, in); err != nil && len(body) > 0 {
		return sqswire.Serialization.Errorf("The request is not the JSON of this action: %v.", err)
	}
	return nil
}

// hasLoneSurrogate reports whether JSON escapes one half of a UTF-16 pair without the other.
func hasLoneSurrogate(body []byte) bool {
	const escapeBytes = len(`\uD800`)
	pairedAt := -1 // where the second half of a pair must start
	for i := 0; i < len(body); i++ {
		if body[i] != '\\' {
			continue
		}
		first, second := false, false
		if e := body[i:]; len(e) >= escapeBytes && e[1] == 'u' && (e[2] == 'd' || e[2] == 'D') {
			first, second = strings.IndexByte("89abAB", e[3]) >= 0, strings.IndexByte("cdefCDEF", e[3]) >= 0
		}
		if second != (pairedAt >= 0) || second && i != pairedAt {
			return true
		}
		pairedAt = -1
		if first {
			pairedAt = i + escapeBytes
		}
		i++ // the escaped character may be a backslash
	}
	return pairedAt >= 0
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Amzn-Requestid", rand.Text())
	if r.Method != http.MethodPost || r.Header.Get("X-Amz-Target") == "" {
		refuseQueryProtocol(w)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	body := &meteredBody{from: r.Body, server: s}
	defer body.release()
	w.Header().Set("Content-Type", contentType)
	out, err := s.handle(ctx, r, body)
	if err != nil {
		s.Log.Debug("SQS request failed", zap.String("target", r.Header.Get("X-Amz-Target")), zap.Error(err))
		sqswire.ErrorFrom(err).Write(w)
		return
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.Encode(out)
}

func (s *Server) handle(ctx context.Context, r *http.Request, from io.Reader) (any, error) {
	target := r.Header.Get("X-Amz-Target")
	name, isSQS := strings.CutPrefix(target, targetPrefix)
	act := actions[name]
	if !isSQS || act == nil {
		return nil, sqswire.InvalidAction.Errorf("The action %s is not valid for this endpoint, which serves only Amazon SQS.", target)
	}
	body, err := io.ReadAll(bodyLimits.Reader(from))
	if _, exceeded := errors.AsType[*strictjson.LimitError](err); exceeded {
		return nil, sqswire.RequestTooLarge.Errorf("The request is too large: %v.", err)
	}
	if err != nil && err != errBusy {
		err = sqswire.Unavailable.Errorf("The request's body did not arrive whole and in time.")
	}
	if err != nil {
		return nil, err
	}
	c, err := s.admit(ctx, r, body)
	if err != nil {
		return nil, err
	}
	c.actor.Request = name
	return act(c, body)
}

var errBusy = sqswire.Unavailable.Errorf("The broker is busy with other large requests.")

// meteredBody charges a body to Server.bodyBytes as it arrives, so a client cannot reserve memory by
// merely announcing a length.
type meteredBody struct {
	from    io.Reader
	server  *Server
	charged int64
}

func (b *meteredBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	b.charged += int64(n)
	buffered := b.server.bodyBytes.Add(int64(n))
	if buffered > maxBufferedBytes {
		return n, errBusy
	}
	return n, err
}

func (b *meteredBody) release() { b.server.bodyBytes.Add(-b.charged) }

// refuseQueryProtocol responds in XML, which is all that an older SDK or an SNS client can read.
func refuseQueryProtocol(w http.ResponseWriter) {
	response := struct {
		XMLName xml.Name `xml:"ErrorResponse"`
		Type    string   `xml:"Error>Type"`
		Code    string   `xml:"Error>Code"`
		Message string   `xml:"Error>Message"`
	}{
		Type: "Sender", Code: sqswire.UnsupportedOperation.Code,
		Message: "Sluice serves only the JSON protocol of Amazon SQS, which AWS SDKs use since November 2023. It serves neither the Query protocol nor SNS.",
	}
	w.Header().Set("Content-Type", "text/xml")
	w.WriteHeader(http.StatusBadRequest)
	_ = xml.NewEncoder(w).Encode(response) // fails only if the client has gone
}
