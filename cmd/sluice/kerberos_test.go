package main

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/internal/auth/kerberos/kerberostest"
)

// The script has a KDC, and a broker with only GSSAPI whose rules admit alice but not bob.
func TestKerberosCommands(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	kdc, _ := realm.StartKDC()
	config := realm.Config(kdc)
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0", Environment: []string{config}, Overrides: map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "advertised.listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config": kerberostest.JAAS("events/127.0.0.1", realm.Keytab("broker", realm.Add("events/127.0.0.1"))),
		"sasl.kerberos.principal.to.local.rules":               "RULE:[1:$1](alice)", "connection.failed.authentication.delay.ms": "0",
	}}).Nodes[0]
	keytab := realm.Keytab("users", realm.Add("alice"), realm.Add("bob"))
	testscript.Run(t, testscript.Params{
		Dir: "testdata/kerberos", RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){"exits": exitsScript},
		Setup: func(e *testscript.Env) error {
			e.Vars = append(e.Vars, "HOME="+e.WorkDir, "SLUICE_BOOTSTRAP="+b.Address(), "ADMIN="+b.AdminAddress(), config, "KRB5CCNAME=no-cache")
			content, err := os.ReadFile(keytab)
			if err != nil {
				return err
			}
			return os.WriteFile(e.WorkDir+"/users.keytab", content, 0o600)
		},
	})
}
