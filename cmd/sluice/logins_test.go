package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"sluice/broker"
	"sluice/internal/auth/oauth/oauthtest"
)

// Each script has a SASL_SSL broker with ACLs, the super user admin, and an identity provider.
func TestLoginCommands(t *testing.T) {
	stores, err := filepath.Abs("../../broker/security/ssl/testdata")
	if err != nil {
		t.Fatal(err)
	}
	provider := oauthtest.Start(t, time.Hour)
	settings := map[string]string{
		"listeners": "SSL://127.0.0.1:0", "inter.broker.listener.name": "SSL",
		"ssl.keystore.type": "PEM", "ssl.keystore.location": stores + "/broker.pem",
		"ssl.truststore.type": "PEM", "ssl.truststore.location": stores + "/authority.pem",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms": "0",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
		"delegation.token.secret.key": "key", "sluice.oauthbearer.groups.claim.name": "groups",
	}
	maps.Copy(settings, provider.Settings())
	testscript.Run(t, testscript.Params{
		Dir: "testdata/logins", RequireExplicitExec: true,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exitsScript,
			"expand": func(ts *testscript.TestScript, _ bool, args []string) { // replaces the variables in a file
				ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(os.Expand(ts.ReadFile(args[0]), ts.Getenv)), 0o600))
			},
		},
		Setup: func(e *testscript.Env) error {
			b, err := broker.Start(context.Background(), broker.Config{
				Dev: true, Ephemeral: true, Admin: "127.0.0.1:0", Overrides: settings, Users: []broker.User{{Name: "admin", Password: "secret"}},
			})
			if err != nil {
				return err
			}
			e.Defer(func() { _ = b.Stop(context.Background()) })
			ca := filepath.ToSlash(stores) + "/authority.pem"
			e.Vars = append(e.Vars, "HOME="+e.WorkDir, "SLUICE_BOOTSTRAP="+b.Address(), "ADMIN="+b.AdminAddress(), "CA="+ca, "TLS=--tls-ca="+ca,
				"SLUICE_SASL_PASSWORD=secret", "TOKEN_URL="+provider.TokenURL, "TOKEN="+provider.Token("admin", nil),
				"EXPIRED="+provider.Token("admin", map[string]any{"exp": 86400}), "FOREIGN="+provider.Token("admin", map[string]any{"aud": "billing"}),
				"CONTRACTOR="+provider.Token("carol", map[string]any{"groups": []string{"staff", "contractors"}}),
				"NAMELESS="+provider.Token("admin", map[string]any{"sub": nil}))
			return nil
		},
	})
}
