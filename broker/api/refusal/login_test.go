package refusal

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/server"
	"sluice/internal/clock"
	"sluice/protocol/ext/report"
)

func TestLogins_DisplaceNoOtherRefusal(t *testing.T) {
	core, lines := observer.New(zap.WarnLevel)
	l := NewLog(zap.New(core), clock.System())
	l.Note(Event{Kind: report.RefusedOffsets, ClientID: "app", Err: kerr.OffsetMetadataTooLarge})
	for i := range 2 * maxKept {
		l.Note(Event{Kind: report.RefusedLogin, ClientID: fmt.Sprint(i), Err: kerr.SaslAuthenticationFailed})
	}
	if latest := l.Recent().Latest; len(latest) != maxReported || latest[0].ClientID != "app" || lines.Len() != 1 {
		t.Errorf("got %d lines and %v", lines.Len(), latest)
	}
}

func TestThrottledConnections_CountOnlyIfTheyPersist(t *testing.T) {
	l := NewLog(zap.NewNop(), clock.System())
	for _, why := range []server.Rejection{server.RejectedForCount, server.RejectedForRate} {
		l.Note(Event{Kind: report.RefusedConnection, Err: Rejected{Why: why}})
	}
	if latest := l.Recent().Latest; len(latest) != 1 || latest[0].Setting != "max.connections.per.ip" {
		t.Errorf("got %v", latest)
	}
}
