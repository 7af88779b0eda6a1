package tests

import (
	"net/http"
	"strings"
	"testing"

	"sluice/broker/brokertest"
)

func TestQueryProtocol(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		for _, step := range []struct{ method, path, form, agent, want string }{
			{"GET", "/health", "", "", "200 OK"},
			{"GET", "/", "", "", "<Code>MissingAction</Code>"},
			{"POST", "/", "Action=Publish", "", "<Code>InvalidAction</Code>"},
			{"POST", "/", "Action=CreateQueue&QueueName=q&Tag.1.Key=k&Tag.1.Value=v", "", "/123456789012/q</QueueUrl>"},
			{"GET", "/123456789012/q", "", "", "<UnknownOperationException/>"},
			{"GET", "/123456789012/q?Action=ListQueues", "", "", "<Code>InvalidAction</Code>"},
			{"GET", "/1/q?Action=ReceiveMessage", "", "", "<ReceiveMessageResult/>"},
			{"POST", "/1/q", "Action=SendMessage&MessageBody=a", "", "<MessageId>"},
			{"POST", "/1/q", "Action=ReceiveMessage&AttributeName.1=AWSTraceHeader", "", "<Value>Root=1-a</Value>"},
			{"GET", "/1/q?Action=ListQueueTags", "", "", "<Tag><Key>k</Key><Value>v</Value></Tag>"},
			{"GET", "/1/q?Action=DeleteQueue", "", "Mozilla/5.0", "<Code>AccessDenied</Code>"},
			{"HEAD", "/1/q?Action=DeleteQueue", "", "", "400"},
			{"POST", "/1/q", "Action=SendMessageBatch&SendMessageBatchRequestEntry.1.Id=x&SendMessageBatchRequestEntry.1.MessageBody=%3C%0D", "", "<SendMessageBatchResultEntry><Id>x</Id>"},
			{"POST", "/1/other", "Action=ReceiveMessage&QueueUrl=q", "", "<Body>&lt;&#xD;</Body></Message>"},
			{"POST", "/1/q", "Action=ReceiveMessage&WaitTimeSeconds=soon", "", "<Code>InvalidParameterValue</Code>"},
		} {
			request, _ := http.NewRequestWithContext(c.Context(), step.method, "http://"+c.address+step.path, strings.NewReader(step.form))
			request.Header.Set("User-Agent", step.agent)
			request.Header.Set("X-Amzn-Trace-Id", "Root=1-a")
			response, err := c.HTTP().Transport.RoundTrip(request)
			c.Must(err)
			var text strings.Builder
			c.Must(response.Write(&text))
			response.Body.Close()
			if !strings.Contains(text.String(), step.want) {
				t.Errorf("%+v: got %s", step, &text)
			}
		}
	})
}
