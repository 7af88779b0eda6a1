package server

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestClose_LogsARepeatedFailureOncePerHostAndInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		dial := startWithHosts(t, Options{Dispatcher: echo, Log: zap.New(core)}, ListenerConfig{})
		for i := range byte(20) {
			hello := []byte{0x16, 0x03, 0x01, i}
			dial(1).Write(hello)
			dial(2).Write(hello)
			dial(2).Write([]byte("GET "))
			time.Sleep(repeatInterval / 10) // fake time
		}
		if n := logs.FilterMessage("closing a connection").Len(); n != 6 {
			t.Errorf("%d lines, want 3 in each of two intervals", n)
		}
	})
}
