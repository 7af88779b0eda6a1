package imageenv

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

type account struct{ user, password string }

// configureSASL turns Bitnami's users into a PLAIN login configuration for each SASL listener. It
// does not create that image's default accounts, whose passwords are public.
func (t *translation) configureSASL() error {
	if !t.anySet([]string{"KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CONTROLLER_PASSWORD"}) {
		return nil
	}
	listeners := t.listenersUsing("SASL")
	if len(listeners) == 0 {
		if slices.Contains([]string{"yes", "true", "1"}, strings.ToLower(t.vars["ALLOW_PLAINTEXT_LISTENER"])) {
			t.warnf("SASL users are configured but no listener uses SASL: clients connect without a login")
			return nil
		}
		return errors.New("SASL users are configured but no listener uses SASL, so clients would connect without a login: " +
			"remove the users and passwords, or set ALLOW_PLAINTEXT_LISTENER=yes")
	}
	users, passwords := split(t.vars["KAFKA_CLIENT_USERS"], ",; "), split(t.vars["KAFKA_CLIENT_PASSWORDS"], ",; ")
	if len(users) != len(passwords) {
		return fmt.Errorf("KAFKA_CLIENT_USERS has %d entries but KAFKA_CLIENT_PASSWORDS has %d", len(users), len(passwords))
	}
	var clients []account
	for i, user := range users {
		clients = append(clients, account{user, passwords[i]})
	}
	if len(t.listenerNames("listeners")) == 1 && t.get("security.inter.broker.protocol") == "" && t.hasRole("broker") {
		t.setDefault("inter.broker.listener.name", listeners[0])
	}
	t.setDefault("sasl.enabled.mechanisms", "PLAIN")
	t.setDefault("sasl.mechanism.inter.broker.protocol", "PLAIN")
	t.setDefault("sasl.mechanism.controller.protocol", "PLAIN")
	for _, name := range listeners {
		own, accepted := account{}, clients
		switch {
		case slices.Contains(t.listenerNames("controller.listener.names"), name):
			own, accepted = account{cmp.Or(t.vars["KAFKA_CONTROLLER_USER"], "controller_user"), t.vars["KAFKA_CONTROLLER_PASSWORD"]}, nil
		case strings.EqualFold(name, cmp.Or(t.get("inter.broker.listener.name"), t.get("security.inter.broker.protocol"))):
			own = account{cmp.Or(t.vars["KAFKA_INTER_BROKER_USER"], "user"), t.vars["KAFKA_INTER_BROKER_PASSWORD"]}
		}
		jaas, err := plainLogin(own, accepted)
		if err != nil {
			return err
		}
		t.setDefault(listenerPrefix(name)+"plain.sasl.jaas.config", jaas)
	}
	return nil
}

// jaasOptionName matches the user names that can be part of an unquoted JAAS option name.
var jaasOptionName = regexp.MustCompile(`^[\w.$-]+$`)

// plainLogin formats a JAAS entry. The node logs in to its peers as own, if that has a password.
func plainLogin(own account, accepted []account) (string, error) {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace
	entry := []string{"org.apache.kafka.common.security.plain.PlainLoginModule required"}
	if own.password != "" {
		entry = append(entry, `username="`+own.user+`"`, `password="`+escape(own.password)+`"`)
		accepted = append(slices.Clone(accepted), own)
	}
	for _, a := range accepted {
		if !jaasOptionName.MatchString(a.user) {
			return "", fmt.Errorf("SASL user %q: a name may contain letters, digits and _ . $ -", a.user)
		}
		entry = append(entry, "user_"+a.user+`="`+escape(a.password)+`"`)
	}
	return strings.Join(entry, " ") + ";", nil
}
