package tests

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/protocol/ext/idepoch"
)

func TestColdBackup_ARestoreReusesNoProducerID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		run := func(s *brokertest.Separate) (first, last int64) {
			s.StartNodes(1, 2, 3)
			first = math.MaxInt64
			for range 10 {
				response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(s.Context(), s.Kafka)
				s.Must(err)
				first, last = min(first, response.ProducerID), max(last, response.ProducerID)
			}
			s.StopNodes()
			time.Sleep(time.Minute)
			return first, last
		}
		disks := brokertest.NewDisks(3)
		original := brokertest.NewOnDisks(t, disks, 3)
		run(original)
		backup := brokertest.CloneDisks(disks)
		_, issued := run(original)
		for range 2 {
			first, last := run(brokertest.NewOnDisks(t, brokertest.CloneDisks(backup), 3))
			if first <= issued || idepoch.Of(last) != 0 { // an epoch would skip schema IDs at each restart
				t.Errorf("the restored cluster issues %d to %d, after %d", first, last, issued)
			}
			issued = last
		}
	})
}
