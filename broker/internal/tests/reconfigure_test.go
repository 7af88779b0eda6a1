package tests

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// cordoned.log.dirs may spell a directory of log.dirs in another way (KAFKA-20901).
func TestCordonedLogDirs_RelativePaths(t *testing.T) {
	for _, absolute := range []bool{false, true} {
		t.Chdir(t.TempDir())
		cordoned := "data"
		if absolute {
			cordoned, _ = filepath.Abs("data")
		}
		synctest.Test(t, func(t *testing.T) {
			c := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{"log.dirs": "data", "cordoned.log.dirs": cordoned}})
			if _, err := c.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); !errors.Is(err, kerr.InvalidReplicationFactor) {
				t.Errorf("with %s cordoned, CreateTopics returns %v", cordoned, err)
			}
		})
	}
}

// KAFKA-20820.
func TestLogDirs_SymbolicLink(t *testing.T) {
	t.Parallel()
	target, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(target, link); err != nil {
		t.Skip("this system allows no symbolic link:", err)
	}
	brokertest.RunWith(t, 1, broker.Config{Overrides: map[string]string{"log.dirs": link}}, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Send("t", "a")
		_, err := os.Stat(filepath.Join(target, "t-0"))
		c.Must(err)
	})
}

// KAFKA-21265.
func TestDescribeConfigs_InternalList(t *testing.T) {
	t.Parallel()
	const key = "sluice.balance.excluded.topics"
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.Set(kmsg.ConfigResourceTypeBroker, "", key, "a,b")
		for _, ids := range [][]int32{nil, {c.Nodes[0].NodeID()}} {
			described, err := c.Admin.DescribeBrokerConfigs(context.Background(), ids...)
			c.Must(err)
			c.Must(described[0].Err)
			var value string
			for _, entry := range described[0].Configs {
				if entry.Key == key {
					value = entry.MaybeValue()
				}
			}
			c.Equal(value, "a,b")
		}
	})
}

// KAFKA-20437.
func TestSecure_ProtocolsChangeWhileRunning(t *testing.T) {
	t.Parallel()
	c := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092,SSL://localhost:9093", "ssl.keystore.location": "../../security/ssl/testdata/broker.p12", "ssl.keystore.password": "opensesame",
	}})
	oldHandshake := func(ctx context.Context) error {
		config := clientTLS(t)
		config.MaxVersion = tls.VersionTLS12
		encrypted := tls.Client(c.Dial("localhost:9093"), config)
		defer encrypted.Close()
		return encrypted.HandshakeContext(ctx)
	}
	c.Must(oldHandshake(t.Context()))
	only := "TLSv1.3"
	altered, err := c.Admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "listener.name.ssl.ssl.enabled.protocols", Value: &only}}, c.Nodes[0].NodeID())
	c.Must(err)
	c.Must(altered[0].Err)
	if oldHandshake(t.Context()) == nil {
		t.Error("the listener still accepts TLS 1.2")
	}
}
