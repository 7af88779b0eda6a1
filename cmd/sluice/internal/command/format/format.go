// Package format is `sluice format`, which prepares the directories of a new node.
package format

import (
	"crypto/rand"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"sluice/broker/assembly/broker"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/local"
	"sluice/cmd/sluice/internal/command/serve"
	"sluice/internal/properties"
	"sluice/protocol/uuid"
)

func NewCommand() *cobra.Command {
	var file, release string
	var set, given []string
	var image bool
	var f broker.Formatting
	cmd := &cobra.Command{
		Use:   "format --config FILE --cluster-id ID",
		Short: "Format the log directories of a properties file",
		Long: `Format the log directories of a server.properties, like kafka-storage format: write meta.properties
to each, and the bootstrap records to the metadata directory. Nothing is deleted.

A controller without controller.quorum.voters, as in Apache Kafka's sample configs, needs one of
--standalone, --initial-controllers and --no-initial-controllers. --standalone is refused if one of
controller.quorum.bootstrap.servers shows that the cluster already has a quorum.`,
		Example: `  sluice format --config server.properties --cluster-id "$(sluice random-uuid)" --standalone`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case file == "":
				return exit.Usagef("format needs --config FILE")
			case f.ClusterID == "":
				return exit.Usagef("format needs --cluster-id ID; `sluice random-uuid` generates one")
			}
			if release != "" {
				f.Levels = connect.ReleaseLevels(release)
				if f.Levels == nil {
					return exit.Usagef("--release-version %s: want a release of Apache Kafka, such as 4.0", release)
				}
			}
			var err error
			f.Features, err = connect.ParseLevels(given)
			if err != nil {
				return err
			}
			if level, ok := f.Features[connect.MetadataVersion]; ok && release == "" {
				f.Levels = connect.ReleaseLevels(connect.ReleaseAt(level))
			}
			c := broker.Config{Environment: os.Environ()}
			c.Properties, err = properties.ReadFile(file)
			if err != nil {
				return err
			}
			if image {
				settings, err := serve.ReadImageSettings(cmd.Context())
				if err != nil {
					return err
				}
				c.Environment = settings.Environ
				f.SCRAM = append(settings.SCRAM, f.SCRAM...)
				if settings.Formatted && f.IgnoreFormatted {
					return nil // start scripts pass a new random id on every restart
				}
			}
			c.Overrides, err = local.ParseSettings(set)
			if err != nil {
				return err
			}
			dirs, err := broker.Format(c, f)
			if err != nil {
				return err
			}
			for _, dir := range dirs {
				if _, err := fmt.Fprintln(cmd.OutOrStdout(), "formatted", dir); err != nil {
					return err
				}
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVarP(&file, "config", "c", "", "a Kafka server.properties `FILE`")
	flags.StringVarP(&f.ClusterID, "cluster-id", "t", "", "the `ID` of the cluster that the directories belong to")
	flags.StringVarP(&release, "release-version", "r", "", "use the feature levels of this Apache Kafka `RELEASE`, such as 4.0 (default the newest)")
	flags.StringArrayVarP(&given, "feature", "f", nil, "set an initial feature level, `FEATURE=LEVEL`, such as transaction.version=1; may be given several times")
	flags.StringArrayVar(&set, "set", nil, "set a Kafka broker config, `KEY=VALUE`; may be given several times")
	flags.BoolVarP(&f.IgnoreFormatted, "ignore-formatted", "g", false, "skip directories that are already formatted")
	flags.BoolVarP(&f.Standalone, "standalone", "s", false, "make this controller the only initial voter")
	flags.StringVarP(&f.InitialControllers, "initial-controllers", "I", "", "the initial `VOTERS`: ID@HOST:PORT:DIRECTORY-ID, comma-separated")
	flags.BoolVarP(&f.NoInitialControllers, "no-initial-controllers", "N", false, "this controller joins an existing quorum")
	flags.StringArrayVarP(&f.SCRAM, "add-scram", "S", nil, "create a `CREDENTIAL` such as SCRAM-SHA-256=[name=alice,passwordfile=FILE], or with password=SECRET; may be given several times")
	serve.AddImageFlag(flags, &image)
	return cmd
}

func NewRandomUUIDCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "random-uuid",
		Short: "Generate a cluster id",
		Args:  exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			id, err := uuid.New(rand.Reader)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), id)
			return err
		},
	}
}
