package web

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"sluice/internal/memory"
)

func TestMeteredBody_RefusesOnlyLargeBodiesBesideOthers(t *testing.T) {
	pool := memory.NewPool(100 << 10)
	busy := errors.New("busy")
	read := func(size int, want error) *MeteredBody {
		t.Helper()
		b := &MeteredBody{From: strings.NewReader(strings.Repeat("x", size)), Pool: pool, Busy: busy}
		if _, err := io.ReadAll(b); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", size, err, want)
		}
		return b
	}
	for _, b := range []*MeteredBody{read(1<<20, nil), read(smallBodyBytes, nil), read(smallBodyBytes+1, busy)} {
		b.Release()
	}
	if pool.Used() != 0 {
		t.Errorf("%d bytes stay reserved", pool.Used())
	}
}

func TestChargeConnections_ClosesThoseBeyondThePool(t *testing.T) {
	pool := memory.NewPool(connectionBytes)
	track := newAdmission(Options{ConnectionMemory: pool}).follow
	var first, excess closeRecorder
	track(&first, http.StateNew)
	track(&excess, http.StateNew)
	track(&excess, http.StateClosed)
	track(&first, http.StateHijacked)
	if first.closed || !excess.closed || pool.Used() != 0 {
		t.Errorf("closed: first %v, excess %v; %d bytes stay reserved", first.closed, excess.closed, pool.Used())
	}
}
