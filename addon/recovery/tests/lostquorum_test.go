package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/broker/manage"
	"sluice/client/partitions"
	"sluice/replication/controller"
	"sluice/replication/metadata"
)

func (s *site) mustSend(topic string, values ...string) {
	s.Helper()
	for _, value := range values {
		s.await("the write of "+value, func() bool { return len(s.send(value, topic)) == 1 })
	}
}

func (s *site) wantValues(topic string, want ...string) {
	s.Helper()
	s.await("a healthy cluster", s.healthy)
	s.Settle(3 * time.Second)
	if got := s.read(topic); !slices.Equal(got, want) {
		s.Errorf("%s has %q, want %q\n%s", topic, got, want, s.describe())
	}
}

func (s *site) wantRefusal(id int32, loss manage.QuorumLoss, want string) {
	s.Helper()
	before := metadataFiles(s.Separate, id)
	if _, err := manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(id), loss); !strings.Contains(fmt.Sprint(err), want) {
		s.Fatalf("got %v, want %q", err, want)
	}
	if fmt.Sprint(before) != fmt.Sprint(metadataFiles(s.Separate, id)) {
		s.Fatal("a refusal has changed the metadata log")
	}
}

// staleSurvivor loses the voters 2 and 3 after voter 1 has missed a record. Broker 4 has it, and runs.
func staleSurvivor(t *testing.T, static bool) *site {
	s := newSite(t, 4, static)
	s.create("t", 2, 1, 2, 4)
	s.mustSend("t", "early")
	s.SetIsolated(1, true)
	s.await("a smaller ISR", func() bool { return len(s.partitions()["t"].ISR) == 2 })
	s.mustSend("t", "late")
	s.lose(2, 3)
	s.Halt(1)
	s.SetIsolated(1, false)
	return s
}

func TestRecoverQuorum_FromABrokerThatIsAhead(t *testing.T) {
	t.Parallel()
	for _, static := range []bool{false, true} {
		t.Run(fmt.Sprint("static ", static), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := staleSurvivor(t, static)
				loss := manage.QuorumLoss{Lost: []int32{2, 3}, Apply: true}
				s.wantRefusal(1, manage.QuorumLoss{Lost: loss.Lost, Skip: []int32{4}, Apply: true, AcceptLoss: true}, "node 4 has newer metadata")
				s.wantRefusal(1, manage.QuorumLoss{Lost: []int32{2, 3, 4}, Apply: true, AcceptLoss: true}, "node 4 has reported its logs, so it is not lost")
				s.Must(s.copyMetadataLog(4, 1))
				_, err := manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), loss)
				s.Must(err)
				s.run(1)
				s.replace(2, 3)
				s.wantValues("t", "early", "late")
			})
		})
	}
}

func TestRecoverQuorum_WithAStoppedSurvivor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := staleSurvivor(t, false)
		s.Crash(4)
		loss := manage.QuorumLoss{Lost: []int32{2, 3}, Apply: true, AcceptLoss: true}
		s.wantRefusal(1, loss, "node 4 does not answer")
		report, err := manage.SurvivorReport(s.Context(), s.ConfigOnMachine(4))
		s.Must(err)
		loss.Reports = [][]byte{report}
		s.wantRefusal(1, loss, "node 4 has newer metadata")
		time.Sleep(2 * time.Hour)
		s.wantRefusal(1, loss, "write it again")
		loss.Reports = [][]byte{[]byte("{}")}
		s.wantRefusal(1, loss, "is from the cluster")

		// Without node 4, its record is at risk. Node 4 names it again before it gives it up.
		loss = manage.QuorumLoss{Lost: loss.Lost, Skip: []int32{4}, Apply: true}
		if r, err := manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), loss); !errors.Is(err, manage.ErrRecoveryLoses) || !slices.Equal(r.AtRisk, []string{"t-0"}) {
			t.Fatalf("got %+v, %v", r, err)
		}
		loss.AcceptLoss = true
		_, err = manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), loss)
		s.Must(err)
		s.Must(s.consentToDiscard(4, ""))
		s.wantExit(4, "no other controller answers")
		s.run(1)
		s.replace(2, 3)
		s.wantExit(4, "t-0 (up to offset 1)")
		s.Must(s.consentToDiscard(4, controller.AcceptLoss+"\n"))
		s.run(4)
		s.wantValues("t", "early")
	})
}

func (s *site) wantExit(id int32, want string) {
	s.Helper()
	s.run(id)
	s.await("an exit", func() bool { return s.Stopped(id) })
	if exit := s.Exit(id); !strings.Contains(fmt.Sprint(exit), want) {
		s.Fatalf("node %d exits with %v, want %q", id, exit, want)
	}
}

// The restored nodes have the later epoch. A copy of their metadata would hide that the survivor's
// partitions belong to another history.
func TestRecoverQuorum_AfterAPartialRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 4, false)
		s.create("t", 2, 4, 1, 2)
		s.mustSend("t", "backed up")
		s.Halt(4, 3, 2, 1)
		backup := brokertest.CloneDisks(s.Disks)
		s.run(s.IDs()...)
		s.await("a healthy cluster", s.healthy)
		s.mustSend("t", "later")
		s.Halt(4, 3, 2, 1)
		copy(s.Disks[1:], backup[1:])
		for range 4 {
			s.Halt(2, 3)
			s.run(2, 3, 4)
			s.Settle(15 * time.Second)
		}
		s.lose(2, 3)
		loss := manage.QuorumLoss{Lost: []int32{2, 3}, Apply: true, AcceptLoss: true}
		s.wantRefusal(1, loss, "node 4 has another history")
		loss.Skip = []int32{4}
		_, err := manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), loss)
		s.Must(err)
		s.run(1)
		s.replace(2, 3)
		s.await("the conflict", func() bool { return s.Stopped(4) })
		s.Must(s.consentToDiscard(4, ""))
		s.run(4)
		s.wantValues("t", "backed up", "later")
	})
}

// Both survivors have metadata from before node 1 left the ISR.
func TestRecoverQuorum_PrefersTheLongerLogToTheISR(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 4, false)
		s.create("t", 2, 1, 2, 4)
		s.mustSend("t", "early")
		s.Settle(time.Second)
		s.SetIsolated(1, true)
		s.Halt(1)
		s.SetIsolated(1, false)
		s.await("a smaller ISR", func() bool { return len(s.partitions()["t"].ISR) == 2 })
		s.mustSend("t", "late")
		s.CutPower(nil, 2, 3, 4) // so only the journal has the record
		s.lose(2, 3)
		s.Must(s.copyMetadataLog(1, 4))
		report, err := manage.SurvivorReport(s.Context(), s.ConfigOnMachine(4))
		s.Must(err)
		_, err = manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), manage.QuorumLoss{Lost: []int32{2, 3}, Reports: [][]byte{report}, Apply: true})
		s.Must(err)
		s.run(1)
		s.replace(2, 3)
		s.Settle(30 * time.Second) // in which node 1 must not lead
		s.run(4)
		s.wantValues("t", "early", "late")
	})
}

// Two empty static voters are a majority, and must still elect the survivor.
func TestReplaceStaticVoters_BothAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 3, true)
		s.create("t", 1, 1, 2, 3)
		s.mustSend("t", "kept")
		s.lose(2, 3)
		s.Settle(5 * time.Second)
		s.replace(2, 3)
		s.wantValues("t", "kept")
	})
}

// The command logs in with the node's own credentials.
func TestRecoverQuorum_AsksOverSecuredListeners(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const jaasKey = "listener.name.internal.plain.sasl.jaas.config"
		jaas := func(password string) string {
			return `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="` + password + `" user_node="secret";`
		}
		s := newSite(t, 4, false, func(id int32, configs map[string]string) {
			configs["listeners"] += fmt.Sprintf(",INTERNAL://node%d:%d", id, 9300+id)
			configs["listener.security.protocol.map"] = "BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT"
			configs["inter.broker.listener.name"] = "INTERNAL"
			configs["sasl.enabled.mechanisms"], configs["sasl.mechanism.inter.broker.protocol"] = "PLAIN", "PLAIN"
			configs[jaasKey] = jaas("secret")
			configs["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
			configs["super.users"] = "User:node;User:ANONYMOUS"
		})
		s.Settle(time.Second)
		s.lose(2, 3)
		s.Settle(10 * time.Second)
		loss := manage.QuorumLoss{Lost: []int32{2, 3}}
		r, err := manage.RecoverFromQuorumLoss(s.Context(), s.ConfigOnMachine(1), loss)
		if !slices.Equal(r.Consulted, []int32{4}) && !strings.Contains(fmt.Sprint(err), "node 4 has newer metadata") {
			t.Errorf("got %+v, %v", r, err)
		}
		s.Config(1).Properties[jaasKey] = jaas("wrong")
		s.wantRefusal(1, loss, "node 4 does not answer")
	})
}

func TestElectUnclean_TakesTheMostCompleteLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 6, true)
		s.create("t", 1, 4, 5, 6)
		for i, value := range []string{"on all", "on 5 and 6", "on 6"} {
			s.mustSend("t", value)
			s.Halt(int32(4 + i))
		}
		s.run(4, 5)
		s.await("the brokers", func() bool { return s.Node(4) != nil && s.Node(5) != nil })
		s.Settle(time.Second)
		s.withClient(time.Minute, func(ctx context.Context, client *kgo.Client) {
			choices, err := partitions.PlanUnclean(ctx, client, partitionsOf("t"))
			s.Must(err)
			if c := choices[0]; c.Leader != 5 || c.LogEndOffset != 2 || c.Loss != "broker 6 is down" || s.partitions()["t"].Leader != metadata.NoBroker {
				t.Fatalf("chose %+v", c)
			}
			elected, err := partitions.ElectChosen(ctx, client, choices)
			s.Must(errors.Join(err, elected[0].Err))
		})
		s.run(6)
		s.wantValues("t", "on all", "on 5 and 6")
	})
}

// The controller elects the last leader even after an unclean stop, and its files show a clean one.
func TestBackup_OfOnlyTheLastLeaderTruncatesNoOtherReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 5, true)
		s.create("t", 1, 4, 5)
		s.mustSend("t", "backed up")
		s.Halt(4)
		backup := brokertest.CloneDisks(s.Disks[3:4])[0]
		s.run(4)
		s.await("a healthy cluster", s.healthy)
		s.mustSend("t", "later")
		s.Halt(5, 4)
		s.Disks[3] = backup
		s.run(4)
		s.Settle(20 * time.Second)
		s.run(5)
		s.wantValues("t", "backed up", "later")
	})
}

// The chosen history elects the node that has discarded the other. Its log is longer, but has leader
// epochs that this history has not reached, so no follower could copy it.
func TestDiscard_OfTheLastLeader(t *testing.T) {
	t.Parallel()
	for name, kept := range map[string][]string{"another replica has records": {"backed up"}, "it has none": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSite(t, 5, true)
				s.create("t", 1, 5, 4)
				s.mustSend("t", kept...)
				s.Halt(4, 5, 1, 2, 3)
				backup := brokertest.CloneDisks(s.Disks)
				for range 5 {
					s.run(s.IDs()...)
					s.await("a healthy cluster", s.healthy)
					s.Halt(4, 5)
				}
				s.run(4, 5)
				s.mustSend("t", "discarded")
				s.Halt(4, 5, 1, 2, 3)
				copy(s.Disks, backup[:4])
				s.Must(s.consentToDiscard(5, controller.AcceptLoss))
				s.run(s.IDs()...)
				s.mustSend("t", "new")
				s.wantValues("t", append(kept, "new")...)
				if s.holds(4, "t", "discarded") || !s.holds(4, "t", "new") {
					t.Error("node 4 does not have the chosen history")
				}
			})
		})
	}
}
