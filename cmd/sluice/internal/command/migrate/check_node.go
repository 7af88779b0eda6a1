package migrate

import (
	"errors"
	"os"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/broker/security/username"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/scram"
	"sluice/internal/java"
)

// safeguardPlugins are the configs whose Java classes decide what a client may do. A key may have a
// listener or mechanism prefix. The config loader checks the authorizer.
var safeguardPlugins = []string{
	"create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class",
	"principal.builder.class", "ssl.engine.factory.class", "sasl.login.class",
	"sasl.server.callback.handler.class", "sasl.client.callback.handler.class", "sasl.login.callback.handler.class",
	"sasl.oauthbearer.jwt.validator.class", "sasl.oauthbearer.jwt.retriever.class",
}

func (r *report) checkNode(n node) {
	for key, value := range n.configs {
		r.checkSetting(n.name, key, strings.TrimSpace(value))
	}
	for _, key := range n.dynamic {
		if strings.HasSuffix(key, "sasl.jaas.config") {
			r.add(blocker, n.name, key, "Sluice reads JAAS only from static configs: move it to the properties file")
		}
		if strings.HasSuffix(key, username.KerberosKey) {
			r.add(blocker, n.name, key, "Sluice reads these rules only from static configs: move them to the properties file")
		}
	}
	loaded, warnings, err := config.Load(config.Sources{File: n.configs, Environ: os.Environ()})
	if err != nil {
		r.addRejected(n.name, err)
	} else {
		r.checkKerberos(n.name, loaded)
		if _, custom := loaded.ConsumerAssignors(); len(custom) > 0 {
			r.add(warning, n.name, "group.consumer.assignors", "Sluice cannot run "+strings.Join(custom, ", ")+": use uniform or range")
		}
	}
	hidden := map[string]string{}
	for _, key := range n.hidden {
		hidden[key] = ""
		if strings.HasPrefix(key, "config.providers.") && strings.HasSuffix(key, ".class") {
			r.add(warning, n.name, key, "not checked: Kafka hides the class, and only its file, directory and environment providers are built in")
		}
	}
	_, unknown, _ := config.Load(config.Sources{File: hidden}) // without values, only the keys can be judged
	for _, w := range append(warnings, unknown...) {
		r.add(ignored, n.name, w.Key, w.Message)
	}
}

func (r *report) checkSetting(resource, key, value string) {
	is := func(base string) bool { return key == base || strings.HasSuffix(key, "."+base) }
	switch {
	case value == "":
	case slices.ContainsFunc(safeguardPlugins, is) && !java.IsBuiltInClass(value):
		r.add(blocker, resource, key, "Sluice cannot run the Java plugin "+value+": replace it with built-in logins, ACLs or quotas")
	case is("metric.reporters"), is("kafka.metrics.reporters"):
		r.add(warning, resource, key, "Sluice runs no reporters and has no JMX: scrape /metrics on the admin port")
	case is("zookeeper.metadata.migration.enable") && isTrue(value):
		r.add(blocker, resource, key, "finalize the migration from ZooKeeper first")
	case is("sasl.enabled.mechanisms"):
		r.checkMechanisms(resource, key, strings.Split(value, ","))
	}
}

// checkKerberos examines the listeners with GSSAPI, which they may have only by Kafka's default.
func (r *report) checkKerberos(resource string, b *config.Broker) {
	for _, l := range b.Listeners {
		if !l.SecurityProtocol.UsesSASL() || !slices.Contains(b.SASL(l.Name).EnabledMechanisms, kerberos.Mechanism) {
			continue
		}
		if _, err := username.ParseKerberosRules(b.Kerberos(l.Name).Rules); err != nil {
			r.add(blocker, resource, username.KerberosKey, "Sluice would disable Kerberos: "+err.Error())
		}
		r.add(warning, resource, "sasl.enabled.mechanisms", "Kerberos is not checked: Sluice needs AES keys in the keytab and a KDC that serves TCP, "+
			"and refuses tickets with RC4 or DES")
	}
}

func (r *report) checkMechanisms(resource, key string, mechanisms []string) {
	for _, name := range mechanisms {
		name = strings.TrimSpace(name)
		if name == "PLAIN" || name == "OAUTHBEARER" || name == kerberos.Mechanism || scram.Named(name).Valid() {
			continue
		}
		r.add(blocker, resource, key, name+" is not supported: move its users to SCRAM, OAUTHBEARER, Kerberos, PLAIN or client certificates, then disable it")
	}
}

// addRejected reports each of the errors that config.Load joins.
func (r *report) addRejected(resource string, err error) {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		for _, err := range joined.Unwrap() {
			r.addRejected(resource, err)
		}
		return
	}
	subject, message := "configs", err.Error()
	if bad, ok := errors.AsType[*config.KeyError](err); ok {
		subject, message = bad.Key, bad.Message
	}
	r.add(blocker, resource, subject, "Sluice would not start: "+message)
}
