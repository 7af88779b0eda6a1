package tests

import (
	"crypto/rand"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker/brokertest"
	"sluice/storage/vfs"
)

// volumes makes each log directory a volume of its own. The first one can be just over the limit.
type volumes struct {
	vfs.FS
	filling *atomic.Bool
}

func (v volumes) Usage(path string) (totalBytes, freeBytes int64, err error) {
	if v.filling.Load() && strings.HasSuffix(path, "/first") {
		return 100e9, 15e9 - 1000, nil
	}
	return 100e9, 90e9, nil
}

// One replica leaves a filling disk, under the throttle, and no second one while its files may remain.
func TestBalancer_RelievesADisk(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var filling atomic.Bool
		c := brokertest.NewReplicated(t, brokertest.NewDisks(1))
		c.Mount = func(_ int32, disk *vfs.Mem) vfs.FS { return volumes{disk, &filling} }
		c.Configure(map[string]string{
			"log.dirs": "/first,/second", "sluice.balance.enable": "true", "sluice.balance.interval.ms": "1000",
			"sluice.balance.bytes.per.second": "2000", "replica.fetch.max.bytes": "5000",
		})
		c.StartNodes()
		cl := c.Client()
		for _, topic := range []string{"a", "b", "c", "d"} {
			c.CreateTopic(topic, 1)
			for range 10 {
				c.WriteKeys(cl, topic, incompressible(4000))
			}
		}
		want := func(when string, first, second int) {
			t.Helper()
			dirs, err := kadm.NewClient(cl).DescribeBrokerLogDirs(t.Context(), 1, nil)
			c.Must(err)
			for path, dir := range dirs {
				if n := map[bool]int{true: first, false: second}[strings.HasSuffix(path, "/first")]; len(dir.Topics) != n {
					t.Fatalf("%s, %s has %d replicas, want %d", when, path, len(dir.Topics), n)
				}
			}
		}
		want("at the start", 2, 2)
		filling.Store(true)
		time.Sleep(5 * time.Second)
		want("during the copy", 2, 3)
		time.Sleep(time.Minute)
		want("after it", 1, 3)
	})
}

func incompressible(n int) string {
	var text strings.Builder
	for text.Len() < n {
		text.WriteString(rand.Text())
	}
	return text.String()
}
