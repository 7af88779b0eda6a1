package newwork

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

type sqsResponse struct {
	Messages []struct{ Body, ReceiptHandle string }
}

// errSender marks a refusal that an SDK would not retry.
var errSender = errors.New("the request is refused")

// callSQS calls an action on SQSQueue in the JSON protocol.
func (c Cluster) callSQS(ctx context.Context, action string, fields map[string]any) (r sqsResponse, err error) {
	fields["QueueUrl"] = "http://" + c.SQS + "/000000000000/" + SQSQueue
	body, _ := json.Marshal(fields) // cannot fail for these types
	err = again.Do(ctx, func(err error) bool { return !errors.Is(err, errSender) }, func() error {
		text, err := c.post(ctx, action, body)
		if err != nil {
			return err
		}
		return json.Unmarshal(text, &r)
	})
	if err != nil {
		return r, fmt.Errorf("SQS's %s: %w", action, err)
	}
	return r, nil
}

func (c Cluster) post(ctx context.Context, action string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+c.SQS+"/", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	response, err := c.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // only read
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil || response.StatusCode == http.StatusOK:
		return text, err
	case response.StatusCode < http.StatusInternalServerError:
		return nil, fmt.Errorf("%w: %s", errSender, text)
	}
	return nil, fmt.Errorf("%s: %s", response.Status, text)
}

func (c Cluster) receiveMessages(ctx context.Context, d *due) error {
	return d.await(ctx, func() error {
		r, err := c.callSQS(ctx, "ReceiveMessage", map[string]any{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 1})
		for _, m := range r.Messages {
			if _, err := c.callSQS(ctx, "DeleteMessage", map[string]any{"ReceiptHandle": m.ReceiptHandle}); err != nil {
				return err
			}
			d.note(m.Body)
		}
		return err
	})
}
