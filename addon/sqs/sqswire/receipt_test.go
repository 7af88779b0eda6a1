package sqswire

import (
	"testing"

	"sluice/protocol/uuid"
)

var example = Receipt{Topic: uuid.UUID{1}, Partition: 2, Offset: 3, Deliveries: 4, Holder: 5, ReceivedMs: 6}

func TestParse_AcceptsOnlyAnIntactHandleOfItsQueue(t *testing.T) {
	text := example.Encode("q")
	if got, ok := ParseReceipt("q", text); !ok || got != example {
		t.Fatalf("got %+v, %v", got, ok)
	}
	if _, ok := ParseReceipt("other", text); ok {
		t.Error("accepted for another queue")
	}
	for i := range text {
		damaged := []byte(text)
		damaged[i] ^= 1
		if _, ok := ParseReceipt("q", string(damaged)); ok {
			t.Errorf("accepted with byte %d changed", i)
		}
	}
}

func FuzzParseReceipt(f *testing.F) {
	f.Add(example.Encode("q"))
	f.Fuzz(func(t *testing.T, text string) {
		if h, ok := ParseReceipt("q", text); ok && h.Encode("q") != text {
			t.Errorf("%+v has two texts", h)
		}
	})
}
