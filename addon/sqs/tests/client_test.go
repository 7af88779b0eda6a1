package tests

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
)

type (
	object = map[string]any
	texts  = map[string]string
)

// sqsClient calls one node's endpoint. Apart from try, its methods fail the test on an error.
type sqsClient struct {
	*brokertest.Cluster
	address     string
	key, secret string // requests are signed if key is set
}

// runSQS starts a cluster in virtual time, with a client of its first node.
func runSQS(t *testing.T, nodes int, test func(*brokertest.Cluster, sqsClient), configs ...string) {
	brokertest.Run(t, nodes, func(w *brokertest.Cluster) { test(w, sqsClientOf(w, 1)) }, append(configs, "sluice.sqs.address=localhost:9324")...)
}

func sqsClientOf(w *brokertest.Cluster, node int) sqsClient {
	return sqsClient{Cluster: w, address: w.Nodes[node-1].SQSAddress()}
}

type sqsMessage struct {
	MessageID                                   string
	ReceiptHandle, Body, MD5OfMessageAttributes string
	Attributes                                  texts
	MessageAttributes                           map[string]texts
}

// sqsResponse has the fields of all actions.
type sqsResponse struct {
	status int
	header http.Header
	code   string // from x-amzn-query-error; "" for a success

	Type                                              string `json:"__type"`
	Message, QueueURL, NextToken, TaskHandle          string
	MessageID, SequenceNumber, MD5OfMessageAttributes string
	QueueURLs                                         []string
	Attributes, Tags                                  texts
	Messages                                          []sqsMessage
	Successful, Failed, Results                       []object
	ApproximateNumberOfMessagesMoved                  int
}

func (c sqsClient) post(header http.Header, body []byte) (r sqsResponse, text []byte) {
	c.Helper()
	request, _ := http.NewRequestWithContext(c.Context(), http.MethodPost, "http://"+c.address+"/", bytes.NewReader(body))
	request.Header = header
	got, err := c.HTTP().Transport.RoundTrip(request)
	c.Must(err)
	defer got.Body.Close()
	text, err = io.ReadAll(got.Body)
	c.Must(err)
	return sqsResponse{status: got.StatusCode, header: got.Header}, text
}

// try calls an action on a queue, which may be "".
func (c sqsClient) try(action, queue string, in object) sqsResponse {
	c.Helper()
	all := object{"QueueUrl": "http://anywhere/000000000000/" + queue}
	maps.Copy(all, in)
	body, _ := json.Marshal(all)
	header := http.Header{"X-Amz-Target": {"AmazonSQS." + action}}
	if c.key != "" {
		c.sign(header, body)
	}
	r, text := c.post(header, body)
	if err := json.Unmarshal(text, &r); err != nil {
		c.Fatalf("%s: %v: %s", action, err, text)
	}
	r.code, _, _ = strings.Cut(r.header.Get("X-Amzn-Query-Error"), ";")
	return r
}

func (c sqsClient) sign(header http.Header, body []byte) {
	const signed = "host;x-amz-date;x-amz-target"
	stamp := time.Now().UTC().Format("20060102T150405Z")
	scope := stamp[:8] + "/eu-west-1/sqs/aws4_request"
	canonical := fmt.Sprintf("POST\n/\n\nhost:%s\nx-amz-date:%s\nx-amz-target:%s\n\n%s\n%x", c.address, stamp, header.Get("X-Amz-Target"), signed, sha256.Sum256(body))
	key := []byte("AWS4" + c.secret)
	for _, text := range append(strings.Split(scope, "/"), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, scope, sha256.Sum256([]byte(canonical)))) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(text))
		key = h.Sum(nil)
	}
	header.Set("X-Amz-Date", stamp)
	header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", c.key, scope, signed, key))
}

func (c sqsClient) do(action, queue string, in object) sqsResponse {
	c.Helper()
	r := c.try(action, queue, in)
	if r.status != http.StatusOK {
		c.Fatalf("%s %s: %s: %s", action, queue, r.code, r.Message)
	}
	return r
}

// refused expects an error whose code ends with the given one.
func (c sqsClient) refused(code, action, queue string, in object) {
	c.Helper()
	if r := c.try(action, queue, in); !strings.HasSuffix(r.code, code) {
		c.Errorf("%s %.200v: got %d %s %s, want %s", action, in, r.status, r.code, r.Message, code)
	}
}

// create takes attributes as names and values in turn.
func (c sqsClient) create(queue string, attributes ...string) {
	c.Helper()
	all := texts{}
	if strings.HasSuffix(queue, ".fifo") {
		all = texts{"FifoQueue": "true", "ContentBasedDeduplication": "true"}
	}
	for i := 0; i < len(attributes); i += 2 {
		all[attributes[i]] = attributes[i+1]
	}
	c.do("CreateQueue", "", object{"QueueName": queue, "Attributes": all})
}

// send sends each body. On a FIFO queue, its first letter is its message group.
func (c sqsClient) send(queue string, bodies ...string) (last sqsResponse) {
	c.Helper()
	for _, body := range bodies {
		in := object{"MessageBody": body}
		if strings.HasSuffix(queue, ".fifo") {
			in["MessageGroupId"] = body[:1]
		}
		last = c.do("SendMessage", queue, in)
	}
	return last
}

// receive expects these bodies, separated by spaces, from one receive without a wait.
func (c sqsClient) receive(queue, want string) []sqsMessage {
	c.Helper()
	return c.receiveWith(queue, nil, want)
}

func (c sqsClient) receiveWith(queue string, options object, want string) []sqsMessage {
	c.Helper()
	in := object{"MaxNumberOfMessages": 10, "AttributeNames": []string{"All"}, "MessageAttributeNames": []string{"All"}}
	maps.Copy(in, options)
	messages := c.do("ReceiveMessage", queue, in).Messages
	var bodies []string
	for _, m := range messages {
		bodies = append(bodies, m.Body)
	}
	c.Equal(strings.Join(bodies, " "), want)
	return messages
}

func (m sqsMessage) handle() object { return object{"ReceiptHandle": m.ReceiptHandle} }

func (m sqsMessage) hiddenFor(seconds int) object {
	return object{"ReceiptHandle": m.ReceiptHandle, "VisibilityTimeout": seconds}
}

func (c sqsClient) attributes(queue string) texts {
	c.Helper()
	return c.do("GetQueueAttributes", queue, object{"AttributeNames": []string{"All"}}).Attributes
}

// counts returns the visible, in-flight and delayed messages.
func (c sqsClient) counts(queue string) string {
	c.Helper()
	a := c.attributes(queue)
	return a["ApproximateNumberOfMessages"] + " " + a["ApproximateNumberOfMessagesNotVisible"] + " " + a["ApproximateNumberOfMessagesDelayed"]
}

func arn(queue string) string { return "arn:aws:sqs:us-east-1:123456789012:" + queue }

func redriveTo(queue string, receives int) string {
	return fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, arn(queue), receives)
}

func scrape(c sqsClient, address string) string {
	request, _ := http.NewRequestWithContext(c.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
	response, err := c.HTTP().Transport.RoundTrip(request)
	c.Must(err)
	defer response.Body.Close()
	var text strings.Builder
	io.Copy(&text, response.Body)
	return text.String()
}

func doctorFinds(w *brokertest.Cluster, code string) bool {
	b, err := health.ReadBroker(w.Context(), w.Kafka.Broker(1), 1, health.Reading{Configs: true})
	w.Must(err)
	return strings.Contains(fmt.Sprint(health.Check(health.Cluster{Brokers: []health.Broker{b}})), code)
}
