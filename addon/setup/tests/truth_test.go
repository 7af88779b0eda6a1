package tests

// What a declaration says holds afterwards, or is refused. These are the cases that the model of edits lacks.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup/provision"
	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/access"
	"sluice/protocol/ext/report"
)

func TestApply_TestsEachPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const file = "users: [{name: bob, password-env: PASSWORD_BOB}]"
		const update = "update user bob: the password for SCRAM-SHA-256 and SCRAM-SHA-512"
		w := startProvisioned(t, 1, "")
		w.apply(file)
		w.equal(w.apply(file), "")
		configs, err := client.BrokerConfigs(w.Context(), w.Kafka, "read", w.Nodes[0].NodeID(), report.OfRefusals.Name())
		w.Must(err)
		w.equal(fmt.Sprint(report.OfRefusals.In(configs)), fmt.Sprint(report.Refusals{})) // the doctor would show a failed login

		for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			credential := access.Credential{User: "bob", Mechanism: mechanism, Iterations: 4096}
			w.Must(access.SetCredential(w.Context(), w.Kafka, credential, "b"))
			w.equal(w.apply(file), "")
			w.Must(access.SetCredential(w.Context(), w.Kafka, credential, "by hand"))
			w.equal(w.apply(file), update)
			w.equal(w.logins("bob", "by hand"), "false false")
		}

		w.Contains(w.apply("users: [{name: bob, password-env: UNSET}]"), "user bob keeps its password, because the variable UNSET is empty")
		w.equal(w.logins("bob", "b"), "true true")
		_, err = w.plan("users: [{name: bob, password-env: UNSET, iterations: 5000}]")
		w.Contains(err, "the variable UNSET is empty")
	})
}

func TestApply_SetsASecretThatItCannotTest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const file = `users: [{name: bob, password-env: PASSWORD_BOB}]
brokers: [{name: 1, configs: {listener.name.other.plain.sasl.jaas.config: secret}}]
mirrors: [{name: m, from: 'localhost:1', topics: a, sasl-user: u, password-env: PASSWORD_BOB}]`
		c := configOf("")
		c.Users = nil
		w := &provisioned{Cluster: brokertest.Start(t, 1, c)}
		for _, unverified := range []string{"[false false false]", "[true true true]"} {
			plan, err := w.plan(file)
			w.Must(err)
			var got []bool
			for _, s := range plan.Steps {
				got = append(got, s.Unverified)
			}
			w.Equal(got, unverified)
			w.apply(file)
		}
	})
}

func TestApply_AUserWithoutEntriesHasNoRights(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const bob = "users: [{name: bob, password-env: PASSWORD_BOB}]\n"
		w := startProvisioned(t, 1, "")
		w.apply(bob + "acls: [{user: bob, allow: read, topics: a}, {user: ann, deny: read, topics: pay, prefixed: true}]")
		w.equal(w.apply(bob), "")
		for _, section := range []string{"acls:", "acls: []"} {
			_, err := w.plan(bob + section)
			w.Contains(err, "f:1: User:bob keeps ALLOW READ on TOPIC a")
		}
		_, err := w.plan("acls: [{user: ann, allow: read, topics: payroll}]")
		w.Contains(err, "User:ann keeps DENY READ on TOPIC prefix pay")
		w.Contains(w.apply("acls: [{user: ann, allow: write, topics: payroll}]"), "User:ann also has DENY READ")
	})
}

func TestApply_AGroupThatLeavesTheFilesLosesTheirTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const declared = "topics: [{name: payroll}]\nqueues: [{name: jobs}]\n"
		w := startProvisioned(t, 1, "")
		w.apply(`acls: [{user: "Group:ops", allow: read, topics: '*'}, {user: app, allow: read, topics: payroll},
  {user: "Group:others", allow: read, topics: [payroll2, pay]}, {user: "Group:others", allow: read, topics: payz, prefixed: true}]`)
		for _, gone := range []string{"topics: payroll", "topics: jobs", "topics: dlq.jobs"} {
			w.replaceACLs = false
			w.apply(declared + `acls: [{user: "Group:auditors", allow: read, ` + gone + "}]")
			w.equal(w.apply(declared), "")
			_, err := w.plan(declared + "acls: []")
			w.Contains(err, "Group:auditors keeps ALLOW READ")
			const renamed = declared + `acls: [{user: "Group:audit", allow: write, topics: other}]`
			_, err = w.plan(renamed)
			w.Contains(err, "Group:auditors keeps ALLOW READ")
			w.replaceACLs = true
			said := w.apply(renamed)
			w.Contains(said, "delete acl Group:auditors: ALLOW READ")
			w.Equal(strings.Count(said, "delete acl"), "1")
			w.Contains(said, "Group:ops also has ALLOW READ on TOPIC *")
		}
		w.equal(w.apply(declared+`acls: [{user: "Group:ops", allow: []}, {user: app, allow: [], topics: payroll}]`),
			"delete acl Group:ops: ALLOW READ on TOPIC *\ndelete acl User:app: ALLOW READ on TOPIC payroll")
	})
}

func TestApply_DeletesThePrefixOfAGroupOnlyIfAFileNamesIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const declared = "topics: [{name: payroll}]\n"
		w := startProvisioned(t, 1, "")
		w.apply(declared + `acls: [{user: "Group:auditors", allow: read, topics: pay, prefixed: true}]`)
		w.replaceACLs = true
		_, err := w.plan(declared + "acls: []")
		w.Contains(err, "Group:auditors keeps ALLOW READ on TOPIC prefix pay, although no file names that group; that reaches beyond")
		w.equal(w.apply(declared+`acls: [{user: "Group:auditors", allow: []}]`), "delete acl Group:auditors: ALLOW READ on TOPIC prefix pay")
	})
}

func TestApply_DropsNoWaitingDuplicateForFIFO(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const fifo = "queues: [{name: q, fifo: true}]"
		w := startProvisioned(t, 1, "")
		w.apply("queues: [{name: q}]")
		w.Send("q", "a dedup-id=1", "b dedup-id=1")
		plan, err := w.plan(fifo)
		w.Must(err)
		w.Contains(plan.Skipped, "drops no duplicates")
		w.Must(plan.Apply(w.Context(), func(provision.Step) {}))
		w.Counts("q", "ready=2")
		w.Must(w.Queues.Purge(w.Context(), "q"))
		w.equal(w.apply(fifo), "update queue q: sluice.share.dedup.header=dedup-id")
	})
}

func TestApply_KeepsTheDenyOfAGroupThatNoFileNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := configOf("")
		c.Overrides["sluice.oauthbearer.groups.claim.name"] = "groups"
		w := provisionedOn(brokertest.Start(t, 1, c))
		w.replaceACLs = true
		w.apply(`{topics: [{name: t}], acls: [{user: "Group:guests", deny: read, topics: t}]}`)
		w.equal(w.apply("{topics: [{name: t}], acls: []}"),
			"f:1: Group:guests also has DENY READ on TOPIC t, which the file lacks; an entry for that group with `allow: []` makes it a difference")
	})
}

func TestApply_ReturnsToASchemaThatTheFileListsAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const first, second = `{subject: s, schema: '["int"]'}`, `{subject: s, schema: '["int","null"]'}`
		const reverted = "{registry: [{compatibility: NONE}], schemas: [" + first + "," + second + "," + first + "]}"
		edited, fresh := startServing(t), startServing(t)
		edited.apply("schemas: [" + first + "," + second + "]")
		plan, err := edited.plan("{topics: [{name: other}], schemas: [" + first + "]}")
		edited.Must(err)
		edited.Contains(fmt.Sprint(plan.Overtaken), "sluice schema delete s --version 2")
		edited.Contains(fmt.Sprint(plan.Steps), "create topic other")
		_, err = edited.plan("schemas: [" + second + "," + first + "]")
		edited.Contains(err, "breaks the compatibility BACKWARD")
		for _, w := range []*provisioned{edited, fresh} {
			w.apply(reverted)
			w.equal(w.apply(reverted), "")
			w.equal(fmt.Sprint(w.texts("s")), `[["int"] ["int","null"] ["int"]]`)
		}
	})
}

func TestApply_ChecksASchemaWithAnID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entry := func(id, scale int, more string) string {
			return fmt.Sprintf("- {subject: s, id: %d, schema: {type: bytes, logicalType: decimal, precision: 9, scale: %d}%s}\n", id, scale, more)
		}
		history := "schemas:\n" + entry(1, 1, "") + entry(2, 2, "")
		w := startServing(t)
		w.apply(history)
		_, err := w.plan(history + entry(3, 3, ""))
		w.Contains(err, "f:4: the schema breaks the compatibility BACKWARD")
		for _, innocent := range []string{
			history + entry(3, 3, ", compatibility: NONE"),
			history + entry(3, 3, "") + "registry: [{config: {compatibilityPolicy: LENIENT}}]",
			history + entry(3, 3, ", deleted: true"),
			"schemas:\n" + entry(1, 1, "") + entry(2, 2, ", deleted: true"),
			"schemas:\n" + entry(1, 1, "") + entry(2, 2, ", deleted: true") + entry(3, 1, ", metadata: {properties: {a: b}}"),
		} {
			_, err := w.plan(innocent)
			w.Must(err)
		}
	})
}

func TestApply_WarnsOfMorePartitionsForKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.apply(`topics:
- {name: keyed, partitions: 2, records: [{key: k, partition: 1}]}
- {name: compacted, configs: {cleanup.policy: compact}, records: [{key: k}]}
- {name: empty, configs: {cleanup.policy: compact}}
- {name: keyless, values: [v]}`)
		for topic, want := range map[string]string{"keyed": "topic keyed have keys", "compacted": "is compacted", "empty": "[]", "keyless": "[]"} {
			plan, err := w.plan("topics: [{partitions: 3, name: " + topic + "}]")
			w.Must(err)
			w.Contains(plan.Notes, want)
		}
	})
}

func TestInit_StartsDespiteWhatApplyRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := configOf(t.TempDir())
		c.DataDir = t.TempDir()
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(c.Init, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		const numbered = `{subject: numbered, id: 10, schema: {type: fixed, name: F, size: 1}}`
		write("t.avsc", `"long"`)
		write("a.yaml", `topics: [{name: t, value-schema-file: t.avsc, values: [1]}]
users: [{name: bob, password-env: PASSWORD_ALICE}]
acls: [{user: bob, allow: read, topics: t, prefixed: true}]
schemas: [`+numbered+`, {subject: reverted, schema: '"int"'}, {subject: reverted, schema: '"long"'}]`)
		brokertest.Start(t, 1, c).Stop()

		write("t.avsc", `"string"`)
		write("a.yaml", `topics: [{name: t, value-schema-file: t.avsc, configs: {retention.ms: 30d}}]
users: [{name: bob, password-env: PASSWORD_BOB}]
acls: [{user: bob, allow: read, topics: t}]
schemas: [`+numbered+`, {subject: numbered, id: 20, schema: {type: fixed, name: F, size: 2}}, {subject: reverted, schema: '"int"'},
  {subject: referrer, id: 21, schema: [F], references: [{name: F, subject: numbered}]}]`)
		write("b.yaml", "topics: [{name: added}]")
		w := provisionedOn(brokertest.Start(t, 1, c))
		w.equal(w.logins("bob", "b"), "true true")
		w.equal(fmt.Sprint(len(w.texts("numbered")), w.texts("reverted"), w.attachedSchema().Canonical()), `1 ["int" "long"]"long"`)
		w.equal(client.VisibleConfigs(w.Context(), w.Kafka, "t")["retention.ms"], "2592000000")
		_, err := w.registry.Version(w.Context(), "referrer", schemas.Latest)
		w.Equal(schemas.IsNotFound(err), "true")
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "added"}).FirstErr())
	})
}

func TestApply_RefusesANullForAMisspeltConfig(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		w.apply("topics: [{name: t}]")
		_, err := w.plan("topics: [{name: t, configs: {retension.ms: null}}]")
		w.Contains(err, `no config "retension.ms"`)
		w.equal(w.apply("topics: [{name: t, configs: {retention.ms: null, internal.segment.bytes: null, sluice.sync.enable: null, "+schemas.Value.Config()+": null}}]"), "")
	})
}

func TestApply_KeepsAnImportThatAnotherTeamHasChanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := startProvisioned(t, 1, "")
		importing := func(subject, symbols string) string {
			dir := t.TempDir()
			w.Must(os.WriteFile(filepath.Join(dir, "unit.avsc"), []byte(`{"type": "enum", "name": "Unit", "symbols": [`+symbols+`]}`), 0o600))
			w.Must(os.WriteFile(filepath.Join(dir, "size.avsc"), []byte(`{"type": "array", "items": "Unit"}`), 0o600))
			return fmt.Sprintf("schemas: [{subject: %s, file: %q}]", subject, filepath.Join(dir, "size.avsc"))
		}
		ours := importing("ours", `"M"`)
		w.apply(ours)
		w.Contains(w.apply(importing("theirs", `"M", "KM"`)), "register schema Unit")
		w.equal(w.apply(ours), "")
	})
}
