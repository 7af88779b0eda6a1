package authn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"

	"sluice/broker/security/username"
	"sluice/internal/auth/kerberos"
	"sluice/internal/clock"
	"sluice/internal/java"
)

// kerberosLogin returns a listener's Krb5LoginModule, and the configuration that goes with it.
func (o Options) kerberosLogin(listener string) (kerberos.Login, *kerberos.Config, error) {
	modules, err := o.loginModules(listener, mechanismKerberos)
	if err != nil {
		return kerberos.Login{}, nil, err
	}
	at := slices.IndexFunc(modules, func(m java.LoginModule) bool { return m.Class == java.KerberosModule })
	if at < 0 {
		return kerberos.Login{}, nil, fmt.Errorf(`set %s=%s required useKeyTab=true keyTab="FILE" principal="kafka/HOST@REALM"; or use another mechanism`,
			o.Config.Mechanism(listener, mechanismKerberos).JAASKey, java.KerberosModule)
	}
	login, err := kerberos.FromJAAS(modules[at].Options, o.Config.Kerberos(listener).ServiceName)
	if err != nil {
		return login, nil, err
	}
	config, err := kerberos.LoadConfig(o.Environ)
	return login, config, err
}

func (o Options) warnOfKeytab(listener string) func(error) {
	return func(err error) {
		o.Log.Warn("cannot reload the keytab; keeping the previous keys", zap.String("listener", listener), zap.Error(err))
	}
}

// newKerberosMechanism returns the server side of GSSAPI.
func (o Options) newKerberosMechanism(listener string) (*mechanism, error) {
	login, config, err := o.kerberosLogin(listener)
	if err != nil {
		return nil, err
	}
	keytab, err := login.OpenKeytab(config, o.warnOfKeytab(listener))
	if err != nil {
		return nil, err
	}
	rules, err := username.ParseKerberosRules(o.Config.Kerberos(listener).Rules)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", username.KerberosKey, err)
	}
	acceptor := &kerberos.Acceptor{Keytab: keytab, Config: config, Replays: o.replays}
	return &mechanism{
		name: mechanismKerberos, lifetime: millis(o.Config.Mechanism(listener, mechanismKerberos).MaxReauthMs),
		start: func() exchange {
			return &kerberosExchange{Exchange: acceptor.Begin(), rules: rules, defaultRealm: config.DefaultRealm, clock: o.Clock}
		},
	}, nil
}

// newKerberosLogin returns the client side of GSSAPI. Unless a service name is configured, the other
// nodes are taken to have the same as this one.
func (o Options) newKerberosLogin(listener string) (sasl.Mechanism, error) {
	login, config, err := o.kerberosLogin(listener)
	if err != nil {
		return nil, fmt.Errorf("GSSAPI: %w", err)
	}
	if own, err := kerberos.ParsePrincipal(login.Principal, config.DefaultRealm); err == nil && login.Service == "" && len(own.Components) > 1 {
		login.Service = own.Components[0]
	}
	client, err := kerberos.NewClient(config, login, o.warnOfKeytab(listener))
	if err != nil {
		return nil, fmt.Errorf("GSSAPI: %w", err)
	}
	return client, nil
}

// kerberosExchange implements GSSAPI (RFC 4752). As in Kafka, a session may outlive its ticket.
type kerberosExchange struct {
	*kerberos.Exchange
	rules        username.KerberosRules
	defaultRealm string
	clock        clock.Clock

	user string // set when the login succeeds
}

// claimed names the whole principal until the login has succeeded, for the log of a failure.
func (e *kerberosExchange) claimed() Identity {
	if client, known := e.Client(); known && e.user == "" {
		return Identity{User: client.String()}
	}
	return Identity{User: e.user}
}

func (e *kerberosExchange) step(_ context.Context, token string) (challenge string, done bool, err error) {
	reply, done, err := e.Step([]byte(token), time.UnixMilli(e.clock.NowMs()))
	if done {
		client, _ := e.Client()
		e.user, err = e.rules.Map(client.Components, client.Realm, e.defaultRealm)
	}
	return string(reply), done && err == nil, err
}

// Retriable reports whether a failed login should only close the connection. Clients then try
// again, whereas they give up after SASL_AUTHENTICATION_FAILED.
func Retriable(err error) bool { return errors.Is(err, kerberos.ErrTooManyLogins) }
