package tests

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
	"sluice/storage/checkpoint"
)

func TestTopic_ASingleBrokerSkipsTheIDsOfLostRecords(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		crashed, truncated bool
		nextID             string
	}{
		"crash without a loss": {crashed: true, nextID: "3"},
		"power failure":        {crashed: true, truncated: true, nextID: "1000002"},
		"damage":               {truncated: true, nextID: "1000002"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := brokertest.NewSeparate(t, brokertest.Combined)
				s.UseDisks()
				s.Configs[0].SchemaRegistry = "localhost:0"
				w := &registryWorld{Cluster: s.Cluster, header: http.Header{}}
				start := func() {
					s.StartNodes()
					w.urls = []string{s.Nodes[0].SchemaRegistryURL()}
					s.Pass(time.Second)
				}
				dir := s.Configs[0].Properties["log.dirs"]
				segment := filepath.Join(dir, "_schemas-0", "00000000000000000000.log")
				start()
				w.expect("POST /subjects/kept/versions", avroRecord("Kept"), `"id":1,`)
				kept, err := os.Stat(segment)
				w.Must(err)
				w.expect("POST /subjects/last/versions", avroRecord("Last"), `"id":2,`)
				s.StopNode(0)
				if test.truncated {
					w.Must(os.Truncate(segment, kept.Size()))
				}
				if test.crashed {
					w.Must(os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")))
					w.Must(os.Remove(filepath.Join(dir, checkpoint.RecoveryPointFile)))
				}

				start()
				if !test.crashed { // the partition is offline
					w.Must(kadm.NewClient(s.Client()).ElectLeaders(w.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"_schemas": {0: {}}}))
				}
				w.expect("POST /subjects/new/versions", avroRecord("New"), `"id":`+test.nextID+",")
			})
		})
	}
}
