package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/assembly/broker"
	"sluice/broker/node/datadir"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/local"
	"sluice/cmd/sluice/internal/standin/imageenv"
	"sluice/internal/retry"
	"sluice/storage/vfs"
)

const (
	imageCommandTimeout = time.Minute      // for one *_COMMAND variable
	createTopicsTimeout = 10 * time.Minute // for enough brokers to join
	createTopicsBackoff = 500 * time.Millisecond
	leaderBalanceDelay  = 5 * time.Second // Kafka's, in ZooKeeper mode
)

// AddImageFlag defines the flag that the image's scripts pass. Outside a container, variables such
// as NODE_ID and paths such as /kafka must not affect the broker.
func AddImageFlag(flags *pflag.FlagSet, enabled *bool) {
	flags.BoolVar(enabled, "image", false, "apply the conventions of Kafka's container images")
	flags.Lookup("image").Hidden = true
}

// addImageArgumentsFlag defines the flag that kafka-server-start passes for a file that needs it.
func addImageArgumentsFlag(flags *pflag.FlagSet, enabled *bool) {
	flags.BoolVar(enabled, "image-arguments", false, "with --image, apply those conventions to --config and --set too")
	flags.Lookup("image-arguments").Hidden = true
}

func ReadImageSettings(ctx context.Context) (imageenv.Settings, error) {
	return imageenv.Translate(thisContainer(ctx))
}

// isInUse leaves an error to the broker, which reports it when it opens the directory.
func isInUse(logDir string) bool {
	locked, _ := datadir.IsLocked(vfs.OS(), logDir)
	return locked
}

func thisContainer(ctx context.Context) imageenv.Container {
	return imageenv.Container{Environ: os.Environ(), FS: os.DirFS("/"), InUse: isInUse, Shell: func(command string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, imageCommandTimeout)
		defer cancel()
		shell := exec.CommandContext(ctx, "bash", "-c", command)
		shell.Stderr = os.Stderr
		shell.WaitDelay = time.Second
		output, err := shell.Output()
		return string(output), err
	}}
}

// configure returns the broker's configuration. With --image it adds the container's settings, and
// formats the log directories where the broker would not do so itself.
func (f serveFlags) configure(ctx context.Context, log *zap.Logger) (c broker.Config, image imageenv.Settings, err error) {
	if f.redpanda != nil {
		c, err = f.configureRedpanda(log)
		return c, image, err
	}
	if !f.image {
		c, err = f.brokerConfig(log)
		return c, image, err
	}
	if f.nodes > 1 { // the image's listeners and directory are those of one node
		return c, image, exit.Usagef("--nodes does not work with the image's settings: run a container for each node, as in examples/cluster/compose.yaml")
	}
	container := thisContainer(ctx)
	if f.imageArguments {
		var fileErr error
		container.ConfigFile, fileErr = filepath.Abs(f.config)
		container.Overrides, err = local.ParseSettings(f.set)
		if err := errors.Join(fileErr, err); err != nil {
			return c, image, err
		}
		f.config = container.ConfigFile
		f.set = nil // they come back in image.Environ
	}
	image, err = imageenv.Translate(container)
	if err != nil {
		return c, image, err
	}
	for _, warning := range image.Warnings {
		log.Warn("container settings", zap.String("problem", warning))
	}
	f.config = cmp.Or(f.config, image.ConfigFile)
	c, err = f.brokerConfig(log)
	if err != nil {
		return c, image, err
	}
	c.Environment = image.Environ
	if f.config == image.ConfigFile {
		c.Properties = image.Properties
	}
	quiet := c
	quiet.Log = nil // the start logs the same warnings
	c.ClusterID = cmp.Or(c.ClusterID, image.ClusterID)
	if c.ClusterID == "" {
		c.ClusterID, err = containerClusterID(quiet, image.InitialControllers != "")
		if err != nil {
			return c, image, err
		}
	}
	if c.Ephemeral && len(image.SCRAM) > 0 {
		log.Warn("container settings", zap.String("problem", "with --ephemeral, the configured users get no SCRAM credentials"))
	}
	if !c.Ephemeral && (f.config != "" || image.InitialControllers != "" || len(image.SCRAM) > 0) {
		_, err = broker.Format(quiet, broker.Formatting{
			ClusterID: c.ClusterID, IgnoreFormatted: true, SCRAM: image.SCRAM,
			Standalone: image.Standalone, InitialControllers: image.InitialControllers, NoInitialControllers: image.Formatted,
		})
	}
	return c, image, err
}

// finishImageStart creates the container's topics before the ready lines are printed. Topics that
// need more brokers are retried in the background, as those brokers may be waiting for this one.
func finishImageStart(ctx context.Context, b *broker.Broker, image imageenv.Settings, log *zap.Logger) {
	if pending := createTopics(ctx, b, image.Topics, log); len(pending) > 0 {
		log.Warn("KAFKA_CREATE_TOPICS: waiting for more brokers", zap.Any("topics", pending))
		go retryTopics(ctx, b, pending, log)
	}
	if image.ZooKeeper {
		printZooKeeperLogLines(b.NodeID())
	}
}

// printZooKeeperLogLines prints the lines that Testcontainers waits for in ZooKeeper mode. Rust's
// module starts kafka-configs at the second line, and assumes at the third that it has finished.
func printZooKeeperLogLines(nodeID int32) {
	fmt.Printf("[KafkaServer id=%d] started (kafka.server.KafkaServer)\n", nodeID)
	fmt.Println("[for Testcontainers] Creating new log file")
	time.AfterFunc(leaderBalanceDelay, func() {
		fmt.Println("[for Testcontainers] Checking need to trigger auto leader balancing")
	})
}

func retryTopics(ctx context.Context, b *broker.Broker, pending []imageenv.Topic, log *zap.Logger) {
	ctx, cancel := context.WithTimeout(ctx, createTopicsTimeout)
	defer cancel()
	err := retry.Every(createTopicsBackoff).Until(ctx, func() bool {
		pending = createTopics(ctx, b, pending, log)
		return len(pending) == 0
	})
	if err != nil {
		log.Error("KAFKA_CREATE_TOPICS: too few brokers joined", zap.Any("topics", pending))
	}
}

// createTopics returns the topics to retry.
func createTopics(ctx context.Context, b *broker.Broker, topics []imageenv.Topic, log *zap.Logger) []imageenv.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(topic imageenv.Topic) bool {
		err := b.CreateTopic(ctx, broker.Topic(topic))
		if errors.Is(err, kerr.InvalidReplicationFactor) || kerr.IsRetriable(err) {
			return false
		}
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			log.Error("KAFKA_CREATE_TOPICS: failed to create a topic", zap.Error(err))
		}
		return true
	})
}
