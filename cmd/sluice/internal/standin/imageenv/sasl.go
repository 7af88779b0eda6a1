package imageenv

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"sluice/internal/auth/scram"
)

type account struct{ user, password string }

var scramMechanisms = []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}

// configureSASL turns Bitnami's users into PLAIN accounts and SCRAM credentials. It does not create
// that image's default accounts, whose passwords are public.
func (t *translation) configureSASL() error {
	listeners := t.listenersUsing("SASL")
	jaasFile := len(listeners) > 0 && t.useBitnamiJAASFile()
	hasClients := t.anySet([]string{"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS"})
	if !jaasFile && !hasClients && !t.anySet([]string{"KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_PASSWORD"}) {
		return nil
	}
	forClients := slices.DeleteFunc(slices.Clone(listeners), t.isControllerListener)
	if len(listeners) == 0 || hasClients && len(forClients) == 0 && t.hasRole("broker") {
		if err := t.requirePlaintextConsent(); err != nil || len(listeners) == 0 {
			return err
		}
	}
	clients, err := t.clientAccounts()
	if err != nil {
		return err
	}
	if len(t.listenerNames("listeners")) == 1 && t.get("security.inter.broker.protocol") == "" && len(forClients) > 0 {
		t.setDefault("inter.broker.listener.name", forClients[0])
	}
	t.setDefault("sasl.enabled.mechanisms", "PLAIN,"+strings.Join(scramMechanisms, ","))
	t.setDefault("sasl.mechanism.inter.broker.protocol", "PLAIN")
	t.setDefault("sasl.mechanism.controller.protocol", "PLAIN")
	broker := account{cmp.Or(t.vars["KAFKA_INTER_BROKER_USER"], "user"), t.vars["KAFKA_INTER_BROKER_PASSWORD"]}
	controller := account{cmp.Or(t.vars["KAFKA_CONTROLLER_USER"], "controller_user"), t.vars["KAFKA_CONTROLLER_PASSWORD"]}
	for _, name := range listeners {
		own, accepted := account{}, clients
		switch {
		case t.isControllerListener(name):
			own, accepted = controller, nil
			// SCRAM credentials are cluster-wide: with the default mechanisms, clients could log in here.
			t.setDefault(listenerPrefix(name)+"sasl.enabled.mechanisms", t.get("sasl.mechanism.controller.protocol"))
		case strings.EqualFold(name, cmp.Or(t.get("inter.broker.listener.name"), t.get("security.inter.broker.protocol"))):
			own = broker
		}
		if jaasFile {
			continue
		}
		if err := t.setLogins(name, own, accepted); err != nil {
			return err
		}
	}
	for _, mechanism := range t.list("sasl.enabled.mechanisms") {
		if err := t.addCredentials(mechanism, clients...); err != nil {
			return err
		}
	}
	return errors.Join(
		t.addCredentials(t.get("sasl.mechanism.inter.broker.protocol"), broker),
		t.addCredentials(t.get("sasl.mechanism.controller.protocol"), controller),
	)
}

func (t *translation) isControllerListener(name string) bool {
	return slices.Contains(t.listenerNames("controller.listener.names"), name)
}

// useBitnamiJAASFile reports whether a kafka_jaas.conf is mounted, and names it in KAFKA_OPTS.
func (t *translation) useBitnamiJAASFile() bool {
	for _, dir := range []string{t.bitnamiConfigDir(), "/opt/bitnami/kafka/config"} {
		if file := path.Join(dir, "kafka_jaas.conf"); t.exists(file) {
			t.vars["KAFKA_OPTS"] += " -Djava.security.auth.login.config=" + file
			return true
		}
	}
	return false
}

func (t *translation) requirePlaintextConsent() error {
	const problem = "SASL users are configured but no client listener uses SASL, so clients connect without a login"
	if !slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(t.vars["ALLOW_PLAINTEXT_LISTENER"])) {
		return errors.New(problem + ": remove the users and passwords, or set ALLOW_PLAINTEXT_LISTENER=yes")
	}
	t.warnf(problem)
	return nil
}

func (t *translation) clientAccounts() ([]account, error) {
	users, passwords := split(t.vars["KAFKA_CLIENT_USERS"], ",; "), split(t.vars["KAFKA_CLIENT_PASSWORDS"], ",; ")
	if len(users) != len(passwords) {
		return nil, fmt.Errorf("KAFKA_CLIENT_USERS has %d entries but KAFKA_CLIENT_PASSWORDS has %d", len(users), len(passwords))
	}
	var clients []account
	for i, user := range users {
		clients = append(clients, account{user, passwords[i]})
	}
	return clients, nil
}

// jaasOptionName matches the user names that can be part of an unquoted JAAS option name.
var jaasOptionName = regexp.MustCompile(`^[\w.$-]+$`)

// setLogins sets a listener's JAAS entries. The node logs in to its peers as own, if that has a
// password.
func (t *translation) setLogins(listener string, own account, accepted []account) error {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace
	var options strings.Builder
	set := func(mechanism, module string) {
		t.setDefault(listenerPrefix(listener)+strings.ToLower(mechanism)+".sasl.jaas.config",
			"org.apache.kafka.common.security."+module+" required"+options.String()+";")
	}
	if own.password != "" {
		fmt.Fprintf(&options, ` username="%s" password="%s"`, own.user, escape(own.password))
		accepted = append(slices.Clone(accepted), own)
		for _, mechanism := range scramMechanisms {
			set(mechanism, "scram.ScramLoginModule")
		}
	}
	for _, a := range accepted {
		if !jaasOptionName.MatchString(a.user) {
			return fmt.Errorf("SASL user %q: a name may contain letters, digits and _ . $ -", a.user)
		}
		fmt.Fprintf(&options, ` user_%s="%s"`, a.user, escape(a.password))
	}
	set("PLAIN", "plain.PlainLoginModule")
	return nil
}

// addCredentials adds the accounts that have a password to t.SCRAM, if mechanism is a SCRAM one.
func (t *translation) addCredentials(mechanism string, accounts ...account) error {
	for _, a := range accounts {
		if a.password == "" || !slices.Contains(scramMechanisms, mechanism) {
			continue
		}
		credential, err := SCRAMCredential(mechanism, a.user, a.password)
		if err != nil {
			return err
		}
		t.SCRAM = append(t.SCRAM, credential)
	}
	return nil
}

// SCRAMCredential returns a credential in the syntax of --add-scram. That has no escapes, so the
// password is passed salted.
func SCRAMCredential(mechanism, user, password string) (string, error) {
	salt := []byte(rand.Text())
	salted, err := scram.Named(mechanism).SaltPassword(password, salt, scram.MinIterations)
	if err != nil {
		return "", fmt.Errorf("SASL user %q: %w", user, err)
	}
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf(`%s=[name="%s",salt=%s,saltedpassword=%s]`, mechanism, user, encode(salt), encode(salted)), nil
}
