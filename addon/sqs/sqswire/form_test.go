package sqswire

import (
	"encoding/xml"
	"fmt"
	"strings"
	"testing"
)

type formInput struct {
	Entries        []Outgoing
	AttributeNames []string
	Tags           map[string]string `json:"tags"`
}

const exampleForm = "Action=A&AttributeName.10=c&AttributeName.2=b&AttributeName.1=a&Tag.Key=k&Tag.Value=a;b" +
	"&ARequestEntry.1.MessageAttribute.1.Name=n&ARequestEntry.1.MessageAttribute.1.Value.BinaryValue=AP8%3D"

func decodeForm(text string) (in formInput, err error) {
	f, err := ParseForm(text)
	if err != nil {
		return in, err
	}
	err = f.Decode(&in)
	return in, err
}

func TestForm(t *testing.T) {
	in, err := decodeForm(exampleForm)
	if got := fmt.Sprint(in.AttributeNames, in.Tags, in.Entries[0].MessageAttributes["n"].BinaryValue, err); got != "[a b c] map[k:a;b] [0 255] <nil>" {
		t.Error(got)
	}
	for _, bad := range []string{"Action=B", "x=%zz", "x=%ff", "Tag.1.Value=v", "ARequestEntry.1.DelaySeconds=", strings.Repeat("&", maxParameters)} {
		if _, err := decodeForm("Action=A&" + bad); err == nil {
			t.Errorf("accepted %.40s", bad)
		}
	}
}

// Any form is refused as the sender's fault or decoded, and whatever it holds makes well-formed XML.
func FuzzParseForm(f *testing.F) {
	f.Add(exampleForm)
	f.Fuzz(func(t *testing.T, text string) {
		in, err := decodeForm(text)
		response := ResponseXML("A", "id", struct{ Tags map[string]string }{in.Tags})
		if err != nil {
			response = ErrorFrom(err).XML("id")
		}
		if malformed := xml.Unmarshal(response, new(struct{})); malformed != nil || err != nil && !ErrorFrom(err).SenderFault() {
			t.Errorf("%v: %s", malformed, response)
		}
	})
}
