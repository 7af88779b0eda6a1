package sqs

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"sluice/addon/sqs/sqswire"
	"sluice/internal/strictjson"
)

const (
	jsonContentType = "application/x-amz-json-1.0"
	targetHeader    = "X-Amz-Target"
	targetPrefix    = "AmazonSQS."
)

// bodyLimits are far above the largest valid request, a batch of ten messages with ten attributes each.
var bodyLimits = strictjson.Limits{Bytes: maxBodyBytes, Depth: 16, Length: 1000, Values: 10_000}

// jsonProtocol is the protocol that AWS SDKs use since November 2023. read sets its fields.
type jsonProtocol struct {
	name string
	body []byte
}

func (p *jsonProtocol) read(r *http.Request, from io.Reader) (body []byte, err error) {
	name, isSQS := strings.CutPrefix(r.Header.Get(targetHeader), targetPrefix)
	p.name = name
	if !isSQS {
		return nil, sqswire.InvalidAction.Errorf("The action %s is not valid for this endpoint, which serves only Amazon SQS.", name)
	}
	p.body, err = io.ReadAll(bodyLimits.Reader(from))
	if _, exceeded := errors.AsType[*strictjson.LimitError](err); exceeded {
		return nil, sqswire.RequestTooLarge.Errorf("The request is too large: %v.", err)
	}
	return p.body, err
}

func (p *jsonProtocol) action() string { return p.name }

func (p *jsonProtocol) decode(in any) error { return decode(p.body, in) }

func (p *jsonProtocol) respond(w http.ResponseWriter, out any) {
	w.Header().Set("Content-Type", jsonContentType)
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	encoder.Encode(out)
}

func (p *jsonProtocol) fail(w http.ResponseWriter, e *sqswire.Error) {
	w.Header().Set("Content-Type", jsonContentType)
	e.Write(w)
}

// decode takes an empty body for an action without parameters.
func decode(body []byte, in any) error {
	switch err := strictjson.UnmarshalForeign(body, in); {
	case errors.Is(err, strictjson.ErrNotUnicode):
		return sqswire.InvalidMessageContents.Errorf("The request is not valid Unicode.")
	case err != nil && len(body) > 0:
		return sqswire.Serialization.Errorf("The request is not the JSON of this action: %v.", err)
	}
	return nil
}
