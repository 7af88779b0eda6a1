package sluicetest_test

import (
	"log"
	"runtime"
	"slices"
	"testing"

	"sluice/packaging/go/sluicetest"
)

var kafka *sluicetest.Broker

func TestMain(m *testing.M) {
	var err error
	kafka, err = sluicetest.StartShared(sluicetest.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer kafka.Close()
	m.Run()
}

func TestStartShared_OutlivesATest(t *testing.T) {
	kafka.Reset(t)
	t.Run("send", func(t *testing.T) { kafka.Send(t, "orders", "tea") })
	if got := kafka.Values(t, "orders"); !slices.Equal(got, []string{"tea"}) {
		t.Errorf("got %q", got)
	}
}

func TestStartShared_OutlivesItsHandle(t *testing.T) {
	b, err := sluicetest.StartShared(sluicetest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	controls := b.Controls
	for i := 0; i < 20; i++ {
		runtime.GC()
		if nodes := controls.Nodes(t); nodes[0]["running"] != true {
			t.Fatalf("got %v", nodes)
		}
	}
}
