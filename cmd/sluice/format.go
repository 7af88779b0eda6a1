package main

import (
	"crypto/rand"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"sluice/broker"
	"sluice/cmd/sluice/cli/connect"
	"sluice/cmd/sluice/cli/exit"
	"sluice/internal/properties"
	"sluice/protocol/uuid"
)

func newFormatCommand() *cobra.Command {
	var file, release string
	var set, given []string
	var image bool
	var f broker.Formatting
	cmd := &cobra.Command{
		Use:   "format --config FILE --cluster-id ID",
		Short: "Prepare the data directories that a properties file names",
		Long: `Prepare the log directories that a server.properties names, as Kafka's storage tool does: each gets a
meta.properties, and the metadata directory the first records of the cluster. Nothing that is there is deleted.

A controller whose file has no fixed voters (controller.quorum.voters), as that which comes with Apache Kafka, needs
--standalone if the cluster begins with it alone, else --initial-controllers or --no-initial-controllers.`,
		Example: `  sluice format --config server.properties --cluster-id "$(sluice random-uuid)" --standalone`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case file == "":
				return exit.Usagef("format needs --config FILE")
			case f.ClusterID == "":
				return exit.Usagef("format needs --cluster-id ID; `sluice random-uuid` makes one")
			}
			if release != "" {
				if f.Levels = connect.ReleaseLevels(release); f.Levels == nil {
					return exit.Usagef("--release-version %s: want a release of Apache Kafka, such as 4.0", release)
				}
			}
			var err error
			if f.Features, err = connect.ParseLevels(given); err != nil {
				return err
			}
			if level, ok := f.Features[connect.MetadataVersion]; ok && release == "" {
				f.Levels = connect.ReleaseLevels(connect.ReleaseAt(level))
			}
			c := broker.Config{Environment: os.Environ()}
			if c.Properties, err = properties.ReadFile(file); err != nil {
				return err
			}
			if image {
				settings, err := readImageSettings(cmd.Context())
				if err != nil {
					return err
				}
				c.Environment, f.SCRAM = settings.Environ, append(settings.SCRAM, f.SCRAM...)
				if settings.Formatted && f.IgnoreFormatted {
					return nil // start scripts pass a new random id on every restart
				}
			}
			if c.Overrides, err = parseSettings(set); err != nil {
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
	flags.StringVarP(&release, "release-version", "r", "", "begin with the features of this `RELEASE` of Apache Kafka, such as 4.0, which its nodes understand\n(default those of the newest release)")
	flags.StringArrayVarP(&given, "feature", "f", nil, "begin with this level of a feature, `FEATURE=LEVEL`, such as transaction.version=1; may be given several times")
	flags.StringArrayVar(&set, "set", nil, "set a Kafka broker config, `KEY=VALUE`; may be given several times")
	flags.BoolVarP(&f.IgnoreFormatted, "ignore-formatted", "g", false, "leave directories alone that are formatted already")
	flags.BoolVarP(&f.Standalone, "standalone", "s", false, "this controller is the only voter that the quorum begins with")
	flags.StringVarP(&f.InitialControllers, "initial-controllers", "I", "", "the `VOTERS` that the quorum begins with: ID@HOST:PORT:DIRECTORY-ID, comma-separated")
	flags.BoolVarP(&f.NoInitialControllers, "no-initial-controllers", "N", false, "this controller joins a quorum that there is")
	flags.StringArrayVarP(&f.SCRAM, "add-scram", "S", nil, "create a `CREDENTIAL` such as SCRAM-SHA-256=[name=alice,password=secret]; may be given several times")
	addImageFlag(flags, &image)
	return cmd
}

func newRandomUUIDCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "random-uuid",
		Short: "Print a new id, for a cluster",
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
