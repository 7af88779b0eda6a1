package server

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
	"sluice/protocol/frame"
)

func (c client) sendAs(clientID string) {
	b := frame.AppendRequestHeader(make([]byte, frame.LengthBytes), frame.RequestHeader{Key: testKey, Version: testVersion, ClientID: &clientID})
	binary.BigEndian.PutUint32(b, uint32(len(b)-frame.LengthBytes))
	go func() { _, _ = c.Write(b) }() // a pipe blocks until the server reads
}

func TestSpare_ABrokerGetsPastClientsThatWaitOrAreSilent(t *testing.T) {
	for _, silent := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			pool := memory.NewPool(1)
			pool.Charge(1) // busy clients
			s, dial := startPiped(t, Options{Dispatcher: echo, ConnectionMemory: pool}, ListenerConfig{SharedWithBrokers: true})
			storm := func() {
				for range 2 * sparePlaces {
					if c := dial(); !silent {
						c.sendAs("application")
					}
				}
			}
			storm()
			follower := dial()
			follower.sendAs("broker-2-fetcher-0")
			follower.expect(0, "")
			storm()
			follower.send(1, "")
			follower.expect(1, "")
			synctest.Wait()
			if s.Connections() > sparePlaces || pool.Used() != 1 {
				t.Errorf("%d connections are open, and the pool holds %d bytes", s.Connections(), pool.Used())
			}
		})
	}
}

func TestSpare_AClientWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := memory.NewPool(1)
		pool.Charge(1)
		s, dial := startPiped(t, Options{Dispatcher: echo, ConnectionMemory: pool}, ListenerConfig{SharedWithBrokers: true})
		waiting, gone := dial(), dial()
		waiting.sendAs("application")
		gone.Close()
		time.Sleep(time.Minute)
		synctest.Wait()
		if pool.Waiting() != 1 {
			t.Fatal("the client does not wait")
		}
		pool.Release(1)
		waiting.expect(0, "")
		if pool.Used() != plainConnectionBytes || len(s.spares.places) != 0 {
			t.Errorf("the pool holds %d bytes, and %d places are taken", pool.Used(), len(s.spares.places))
		}
		waiting.Close()
		synctest.Wait()
		if pool.Used() != 0 {
			t.Errorf("the pool still holds %d bytes", pool.Used())
		}
	})
}
