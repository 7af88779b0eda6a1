package node

import (
	"testing"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/authn"
	"sluice/internal/memory"
	"sluice/protocol/frame"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// A follower accepts a response of any size, because only the topic's max.message.bytes limits a batch.
func TestFetchOptions_LargeBatch(t *testing.T) {
	o := (&Node{static: &config.Broker{}, sasl: &authn.Authenticator{}}).fetchOptions("fetcher")
	if n, err := frame.Length([]byte{0x7f, 0xff, 0xff, 0xff}, o.MaxResponseBytes); err != nil {
		t.Errorf("%d bytes: %v", n, err)
	}
}

// Only a single node with no logs to recover queues connections while it starts.
func TestStartsImmediately(t *testing.T) {
	for _, test := range []struct {
		name   string
		voters []config.Voter
		log    bool // the node has a log
		clean  bool
		want   bool
	}{
		{"the first start", nil, false, false, true},
		{"after a clean shutdown", nil, true, true, true},
		{"after a kill", nil, true, false, false},
		{"the only voter", []config.Voter{{NodeID: 1}}, false, false, true},
		{"one of three", []config.Voter{{NodeID: 1}, {NodeID: 2}, {NodeID: 3}}, true, true, false},
		{"a broker only", []config.Voter{{NodeID: 2}}, true, true, false},
	} {
		open := func(disk vfs.FS) logdir.Dirs {
			t.Helper()
			dirs, err := logdir.OpenAll(disk, []string{"/data"}, logdir.Options{ClusterID: "c", NodeID: 1, Create: true})
			if err != nil {
				t.Fatal(err)
			}
			return dirs
		}
		disk := vfs.NewMem()
		dirs := open(disk)
		if test.log {
			if _, err := dirs[0].CreatePartition(logdir.TopicPartition{Topic: "t"}, [16]byte{1}); err != nil {
				t.Fatal(err)
			}
		}
		if test.clean {
			if err := dirs[0].MarkCleanShutdown(1); err != nil {
				t.Fatal(err)
			}
		}
		if err := dirs.Close(); err != nil {
			t.Fatal(err)
		}
		dirs = open(disk)
		if got := startsImmediately(&config.Broker{NodeID: 1, ControllerQuorumVoters: test.voters}, dirs); got != test.want {
			t.Errorf("%s: %t", test.name, got)
		}
		if err := dirs.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNew_GOMEMLIMITDoesNotLimitPartitions(t *testing.T) {
	static, _, err := config.Load(config.Sources{Profile: config.DevProfile()})
	if err != nil {
		t.Fatal(err)
	}
	n := New(Options{Log: zap.NewNop(), Static: static.WithRuntime(config.Runtime{MemoryBytes: 3 << 30, SoftMemoryBytes: 64 << 20})})
	if got := n.Memory().Pool(memory.Partitions).Limit(); got != memory.Partitions.Of(3<<30) {
		t.Errorf("partitions may hold %d bytes", got)
	}
}
