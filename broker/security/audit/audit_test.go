package audit

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

func TestLog_ClientTextCannotForgeALine(t *testing.T) {
	var out strings.Builder
	l := New(zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(&out), zap.FatalLevel)), clock.System())
	defer l.Close()
	forged := "x\"}\n\r\u2028\u0085\u202e\x1b[2K\xff" + strings.Repeat("y", 30_000)
	by := Actor{Principal: acl.UserNamed(forged), ClientID: forged}
	l.Change(by, forged, forged)
	l.LoginFailed(by, forged, forged)
	l.Denied(by, acl.Read.On(acl.Group, forged), acl.Decision{Reason: acl.NoMatch})
	if s := out.String(); strings.Count(s, "\n") != 3 || strings.ContainsAny(s, "\r\u2028\u0085\u202e\x1b") || len(s) > 15*maxTextBytes {
		t.Fatalf("got %q", s)
	}
}

func TestLog_RateLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		c := clock.System()
		l := New(zap.New(core), c)
		defer l.Close()
		deny := func(user, topic string) {
			groups, _ := acl.NewGroups("ops") // as in each forwarded request
			l.Denied(Actor{Principal: acl.UserNamed(user), Groups: groups}, acl.Write.On(acl.Topic, topic), acl.Decision{Reason: acl.NoMatch})
		}
		for i := range 1000 {
			deny("scanner", fmt.Sprint(i))
			deny("retrier", "orders")
			l.LoginFailed(Actor{Host: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})}, "PLAIN", "wrong password")
			l.Change(Actor{}, "TOPIC:t", "")
		}
		if err := clock.Sleep(t.Context(), c, 2*window); err != nil {
			t.Fatal(err)
		}
		deny("retrier", "orders")
		for message, want := range map[string]int{"access denied": linesPerSource + 2, "login failed": linesPerWindow, "administrative change": 1000} {
			if got := logs.FilterMessage(message).Len(); got != want {
				t.Errorf("%s: %d lines, want %d", message, got, want)
			}
		}
		if logs.FilterMessage("denials suppressed").FilterField(zap.Int("count", 2000-linesPerSource-1)).Len() != 1 {
			t.Error("suppressed denials are not counted")
		}
		if logs.FilterField(zap.String("missing_acl", "ALLOW User:retrier from * to WRITE on TOPIC:LITERAL:orders")).Len() != 2 {
			t.Error("denials do not name the missing ACL")
		}
	})
}

func TestOperation_ATimeoutDoesNotHideAChange(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	m := metadata.NewMachine(metadata.Settings{})
	audited := New(zap.New(core), clock.System()).Operation(Actor{}, m.Image)
	op := audited.Observe(func(*metadata.Machine, int64) (metadata.Result, error) {
		return metadata.Result{Records: []logrecord.ClusterRecord{&logrecord.UnregisterBrokerRecord{BrokerID: 4}}}, nil
	})
	audited.Finish(false)
	if _, err := op(m, 0); err != nil || logs.FilterField(zap.String("detail", "unconfirmed: unregistered broker 4")).Len() != 1 {
		t.Errorf("%v, %v", logs.All(), err)
	}
}
