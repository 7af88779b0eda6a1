package refusal

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/internal/client/health"
	"sluice/internal/clock"
)

func TestLogins_DisplaceNoOtherRefusal(t *testing.T) {
	core, lines := observer.New(zap.WarnLevel)
	l := NewLog(zap.New(core), clock.System())
	l.Note(Event{Kind: health.RefusedOffsets, ClientID: "app", Err: kerr.OffsetMetadataTooLarge})
	for i := range 2 * maxKept {
		l.Note(Event{Kind: health.RefusedLogin, ClientID: fmt.Sprint(i), Err: kerr.SaslAuthenticationFailed})
	}
	if latest := l.Recent().Latest; len(latest) != maxReported || latest[0].ClientID != "app" || lines.Len() != 1 {
		t.Errorf("got %d lines and %v", lines.Len(), latest)
	}
}
