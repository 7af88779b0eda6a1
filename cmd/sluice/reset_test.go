package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/brokertest"
)

// The brokers share a cluster id, as containers do, and all advertise the first one's address.
func TestReset_ActsOnTheNamedBroker(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	settings := map[string]string{}
	start := func(name, admin string) *broker.Broker {
		return brokertest.StartOnLoopback(t, 1, broker.Config{
			Admin: admin, ClusterID: "5L6g3nShT-eMCtK--X86sw",
			Overrides: settings, Log: zap.New(core).Named(name),
		}).Nodes[0]
	}
	a := start("a", "127.0.0.1:0")
	settings = map[string]string{"advertised.listeners": "PLAINTEXT://" + a.Address()}
	b, off := start("b", "127.0.0.1:0"), start("off", "off")
	settings = map[string]string{"delete.topic.enable": "false"}
	protected := start("protected", "127.0.0.1:0")
	contexts := filepath.Join(t.TempDir(), "contexts")
	if err := os.WriteFile(contexts, []byte("current=b\nb.bootstrap-server="+b.Address()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SLUICE_CONTEXTS", contexts)

	for _, test := range []struct{ environment, args, resets, fails string }{
		{b.Address(), "", "b", ""},
		{"", "", "b", ""},
		{a.Address(), "--context b", "b", ""},
		{a.Address(), "-b " + b.Address(), "b", ""},
		{a.Address(), "--admin " + b.AdminAddress(), "b", ""},
		{"", "-b " + a.Address() + " --admin " + a.AdminAddress(), "a", ""},
		{"", "-b " + b.Address() + " --admin " + a.AdminAddress(), "", "belongs to another broker"},
		{off.Address(), "", "", "--admin off"},
		{protected.Address(), "", "", "delete.topic.enable is false"},
		{a.Address(), "--admin=", "", "is empty"},
		{a.Address(), "--bootstrap-server=", "", "is empty"},
	} {
		t.Setenv("SLUICE_BOOTSTRAP", test.environment)
		cmd := newRootCommand()
		cmd.SetArgs(strings.Fields("reset " + test.args))
		cmd.SetOut(io.Discard)
		err := cmd.ExecuteContext(t.Context())
		resets := ""
		for _, line := range logs.TakeAll() {
			if line.Message == "reset" {
				resets += line.LoggerName
			}
		}
		if resets != test.resets || (err == nil) != (test.fails == "") || err != nil && !strings.Contains(err.Error(), test.fails) {
			t.Errorf("%+v: reset %q, error %v", test, resets, err)
		}
	}
}
