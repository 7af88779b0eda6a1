// Package kerberos tests GSSAPI with MIT's KDC on loopback, real clients and Apache Kafka.
package kerberos

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

const (
	home    = "HOME.TEST" // the brokers' realm
	partner = "PARTNER.TEST"

	reference = "../reference/kafka"
)

// A realm is one KDC that serves home and partner. Users of partner may use the services of home.
type realm struct {
	t    *testing.T
	root string // of MIT's programs
	dir  string
	env  []string // makes MIT's library, Java and Sluice use this KDC, and nothing from DNS
}

const clientConfig = `[libdefaults]
  default_realm = HOME.TEST
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  rdns = false
  qualify_shortname = ""
  udp_preference_limit = 1
  allow_rc4 = true
  permitted_enctypes = aes256-cts-hmac-sha1-96 aes256-cts-hmac-sha384-192 aes128-cts-hmac-sha256-128 aes128-cts-hmac-sha1-96 arcfour-hmac
[realms]
  HOME.TEST = {
    kdc = %[1]s
  }
  PARTNER.TEST = {
    kdc = %[1]s
  }
[domain_realm]
  localhost = HOME.TEST
`

// The KDC must also listen on UDP. It gets another loopback address for that, because sluicetest
// reserves a TCP port by holding the UDP port of the same number.
const kdcConfig = `[kdcdefaults]
  kdc_listen = %[4]s
  kdc_tcp_listen = %[1]s
[realms]
  HOME.TEST = {
    database_name = %[2]s/home
    key_stash_file = %[2]s/home.stash
    default_principal_flags = +preauth
  }
  PARTNER.TEST = {
    database_name = %[2]s/partner
    key_stash_file = %[2]s/partner.stash
    default_principal_flags = +preauth
  }
[dbmodules]
  db_module_dir = %[3]s/krb5/plugins/kdb
[logging]
  kdc = STDERR
`

func startRealm(t *testing.T) *realm {
	t.Helper()
	root, err := filepath.Abs("out/mit")
	check(t, err)
	sluicetest.Install(t, "MIT Kerberos", ".", "./install", root)
	libraries, _ := filepath.Glob(root + "/usr/lib/*-linux-gnu") // the pattern is valid
	if len(libraries) != 1 {
		t.Fatalf("libraries in %v", libraries)
	}
	r, address := &realm{t: t, root: root, dir: t.TempDir()}, sluicetest.FreeAddress(t)
	config := r.write("krb5.conf", fmt.Sprintf(clientConfig, address))
	r.env = []string{
		"KRB5_CONFIG=" + config, "KRB5_KDC_PROFILE=" + r.write("kdc.conf", fmt.Sprintf(kdcConfig, address, r.dir, libraries[0], strings.Replace(address, "127.0.0.1", "127.0.0.2", 1))),
		"KRB5CCNAME=FILE:" + r.path("cache"), "SASL_PATH=" + libraries[0] + "/sasl2",
		"LD_LIBRARY_PATH=" + libraries[0] + ":" + strings.Replace(libraries[0], "/usr/lib/", "/lib/", 1),
		"KAFKA_REF_OPTS=-Xmx512m -XX:TieredStopAtLevel=1 -Djava.security.krb5.conf=" + config,
	}
	for _, name := range []string{home, partner} {
		r.must(root+"/usr/sbin/kdb5_util", "-r", name, "-P", "master", "create", "-s")
		r.admin(name, "addprinc", "-pw", "trust", "krbtgt/"+home+"@"+partner)
	}
	sluicetest.StartProgram(t, sluicetest.Program{Name: "KDC", Env: r.env, Command: []string{root + "/usr/sbin/krb5kdc", "-n", "-r", home, "-r", partner}})
	awaitListener(t, address)
	return r
}

func awaitListener(t *testing.T, address string) {
	t.Helper()
	sluicetest.Until(t, 2*time.Minute, "a listener on "+address, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *realm) path(name string) string { return filepath.Join(r.dir, name) }

func (r *realm) write(name, text string) string {
	r.t.Helper()
	check(r.t, os.WriteFile(r.path(name), []byte(text), 0o600))
	return r.path(name)
}

func (r *realm) run(command ...string) (string, error) {
	cmd := exec.CommandContext(r.t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), r.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s", command, err, out)
	}
	return string(out), err
}

func (r *realm) must(command ...string) string {
	r.t.Helper()
	out, err := r.run(command...)
	check(r.t, err)
	return out
}

func (r *realm) admin(realm string, command ...string) {
	r.t.Helper()
	r.must(append([]string{r.root + "/usr/sbin/kadmin.local", "-r", realm, "-p", "admin"}, command...)...)
}

// add creates a principal and writes its keys to its keytab.
func (r *realm) add(principal string) {
	r.t.Helper()
	name, realm, _ := strings.Cut(principal, "@")
	r.admin(realm, "addprinc", "-randkey", principal)
	r.admin(realm, "ktadd", "-k", r.keytab(name), principal)
}

// keytab returns the path for a name without its realm.
func (r *realm) keytab(name string) string {
	return r.path(strings.ReplaceAll(name, "/", "-") + ".keytab")
}

// kinit replaces the ticket cache.
func (r *realm) kinit(principal string) {
	r.t.Helper()
	name, _, _ := strings.Cut(principal, "@")
	r.must(r.root+"/usr/bin/kinit", "-k", "-t", r.keytab(name), principal)
}

func (r *realm) jaas(name string) string {
	return fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="%s" principal="%s@%s";`, r.keytab(name), name, home)
}

// format returns a node for each value of process.roles, with GSSAPI on every listener.
func (r *realm) format(roles ...string) []*sluicetest.Process {
	r.t.Helper()
	login := ".gssapi.sasl.jaas.config=" + r.jaas("kafka/localhost")
	layout := sluicetest.Layout{Properties: []string{
		"inter.broker.listener.name=PLAINTEXT", "listener.name.plaintext" + login, "listener.name.controller" + login,
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.kerberos.service.name=kafka",
		"sasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](.*@PARTNER.TEST)s/@.*/-partner//L,DEFAULT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:kafka;User:alice;User:bob-partner",
		"connections.max.reauth.ms=3600000",
	}}
	for _, role := range roles {
		host := sluicetest.LocalHost(r.t, "localhost")
		host.Roles = role
		layout.Hosts = append(layout.Hosts, host)
	}
	return sluicetest.NewCluster(r.t, layout).Nodes
}

// startNode runs Sluice or Apache Kafka on a node's configuration and data.
func (r *realm) startNode(kafka bool, node *sluicetest.Process) *sluicetest.Program {
	r.t.Helper()
	serve := []string{sluicetest.Binary(r.t), "serve", "--config", node.Config, "--admin", "off"}
	if kafka {
		sluicetest.Install(r.t, "Apache Kafka", ".", reference, "install")
		serve = []string{reference, "tool", "server", node.Config}
	}
	return sluicetest.StartProgram(r.t, sluicetest.Program{Name: node.Config, Command: serve, Env: r.env})
}

// startBroker starts a realm with the user alice, and a cluster of one node with the topic "orders".
func startBroker(t *testing.T, kafka bool) (r *realm, address string, node *sluicetest.Program) {
	t.Helper()
	r = startRealm(t)
	r.add("kafka/localhost@" + home)
	r.add("alice@" + home)
	formatted := r.format("broker,controller")[0]
	address, node = formatted.Address, r.startNode(kafka, formatted)
	awaitListener(t, address)
	r.must(r.sluice(address, "topic", "create", "orders")...)
	return r, address, node
}

// sluice returns a command of alice, who logs in with her keytab.
func (r *realm) sluice(address string, args ...string) []string {
	return append(append([]string{sluicetest.Binary(r.t)}, args...), "-b", address, "--timeout", "1m", "--sasl-user", "alice", "--sasl-keytab", r.keytab("alice"))
}
