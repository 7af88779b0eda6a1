package tests

import (
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
)

// emptyDirectory does what `rm -rf DIR/*` does, which leaves the lock file.
func emptyDirectory(s *brokertest.Separate, id int32, dir string) {
	entries, err := s.Disk(id).ReadDir(dir)
	s.Must(err)
	for _, e := range entries {
		if e.Name() != ".lock" {
			s.Must(s.Disk(id).RemoveAll(path.Join(dir, e.Name())))
		}
	}
}

// onDirectories runs a test on nodes that have a replica each of the topic t, with one record.
func onDirectories(t *testing.T, nodes int, configs map[string]string, test func(*brokertest.Separate)) {
	synctest.Test(t, func(t *testing.T) {
		s := brokertest.NewReplicated(t, brokertest.NewDisks(nodes))
		s.Configure(configs)
		s.StartNodes(s.IDs()...)
		s.CreateTopic("t", 1)
		s.Send("t", "before")
		s.Pass(6 * time.Second) // the checkpoints are written
		test(s)
	})
}

func TestEmptiedDirectory_StopsTheNodeWhoseMetadataItHad(t *testing.T) {
	t.Parallel()
	for name, configs := range map[string]map[string]string{
		"the only directory":     nil,
		"the first of two":       {"log.dirs": "/data,/second"},
		"a directory of its own": {"log.dirs": "/second", "metadata.log.dir": "/data"},
	} {
		t.Run(name, func(t *testing.T) {
			onDirectories(t, 1, configs, func(s *brokertest.Separate) {
				emptyDirectory(s, 1, "/data")
				s.Settle(6 * time.Second)
				s.Contains(s.Exit(1), "/data was emptied or replaced")
			})
		})
	}
}

func TestEmptiedDirectory_OfSeveralGoesOffline(t *testing.T) {
	t.Parallel()
	onDirectories(t, 1, map[string]string{"log.dirs": "/a,/b", "metadata.log.dir": "/data"}, func(s *brokertest.Separate) {
		s.CreateTopic("other", 1)
		s.Must(s.Disk(1).Stat("/a/t-0"))
		emptyDirectory(s, 1, "/a")
		s.Settle(7 * time.Second)
		s.Logged("log directory is offline", "dir", "/a")
		refused := s.Client(kgo.RecordDeliveryTimeout(5*time.Second)).ProduceSync(s.Context(), &kgo.Record{Topic: "t"}).FirstErr()
		s.Equal(refused != nil, "true")
		s.Send("other", "after")
		s.Equal(len(s.CommittedRecords("other")), "1")
	})
}

func TestEmptiedDirectory_InAClusterLosesNothing(t *testing.T) {
	t.Parallel()
	onDirectories(t, 3, nil, func(s *brokertest.Separate) {
		s.Must(s.Lead(1))
		emptyDirectory(s, 1, "/data")
		s.Send("t", "meanwhile")
		s.Settle(6 * time.Second)
		s.Contains(s.Exit(1), "/data was emptied or replaced")
		s.Send("t", "without")
		s.StartNodes(1)
		s.Eventually("the node leads again", func() bool { return s.Lead(1) == nil })
		s.Send("t", "after")
		s.Equal(len(s.CommittedRecords("t")), "4")
	})
}

// Every record is still there, and the doctor warns. A stop would be an outage until the file is back.
func TestEmptiedDirectory_IsMoreThanAMissingMetaProperties(t *testing.T) {
	t.Parallel()
	onDirectories(t, 1, nil, func(s *brokertest.Separate) {
		s.Must(s.Disk(1).Rename("/data/meta.properties", "/data/saved"))
		s.Settle(time.Minute)
		s.Send("t", "meanwhile")
		s.Must(s.Disk(1).Rename("/data/saved", "/data/meta.properties"))
		s.StopNode(1)
		s.StartNodes(1)
		s.Equal(len(s.CommittedRecords("t")), "2")
	})
}
