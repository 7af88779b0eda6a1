package mirror

// The commands that say what a mirror copies.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
	"sluice/protocol/ext/mirror"
)

// definitionFlags are shared by create and alter.
type definitionFlags struct {
	connect.SourceFlags
	topics, exclude []string
	excludeGroups   []string
	start, throttle string
	followPurges    string
	acls            bool
}

func (f *definitionFlags) addTo(cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringArrayVar(&f.topics, "topics", nil, "copy the topics whose whole name matches the regular expression `PATTERN`; repeatable")
	flags.StringArrayVar(&f.exclude, "exclude", nil, "leave out the topics that match `PATTERN`; repeatable")
	flags.StringArrayVar(&f.excludeGroups, "exclude-groups", nil, "leave alone the groups that match `PATTERN`, such as those that have moved here; repeatable")
	flags.StringVar(&f.start, "start", "beginning", "copy only the records from `TIME` on, such as 2026-01-31T15:04:05Z or 2h for two hours ago")
	flags.StringVar(&f.throttle, "throttle", "0", "copy at most `SIZE` per second, such as 50MB, over all brokers; 0 is no limit")
	flags.BoolVar(&f.acls, "acls", false, "also copy the ACLs of topics, groups and transactional IDs")
	flags.StringVar(&f.followPurges, "follow-purges", string(mirror.ConsumedPurges),
		"delete what the source purges in `WHICH` topics: all, none, or consumed for delete-on-ack queues, dead letters and repartition topics")
	f.Add(cmd)
	return cmd
}

// spec returns a spec with the values of the flags that are given.
func (f *definitionFlags) spec(flags *pflag.FlagSet, spec mirror.Spec) (_ mirror.Spec, err error) {
	if flags.Changed("topics") {
		spec.Topics = f.topics
	}
	if flags.Changed("exclude") {
		spec.Exclude = slices.DeleteFunc(f.exclude, func(pattern string) bool { return pattern == "" })
	}
	if flags.Changed("exclude-groups") {
		spec.ExcludeGroups = slices.DeleteFunc(f.excludeGroups, func(pattern string) bool { return pattern == "" })
	}
	if flags.Changed("acls") {
		spec.ACLs = f.acls
	}
	if flags.Changed("follow-purges") {
		spec.FollowPurges = mirror.Purges(f.followPurges)
	}
	if flags.Changed("throttle") {
		spec.BytesPerSecond, err = units.ParseSize(f.throttle)
		if err != nil {
			return spec, exit.Usagef("--throttle: %w", err)
		}
	}
	if flags.Changed("start") {
		spec.StartMs, err = mirrors.ParseStart(f.start, time.Now())
		if err != nil {
			return spec, exit.Usagef("--start: %w", err)
		}
	}
	if len(spec.Topics) == 0 {
		return spec, exit.Usagef("name the topics: --topics orders, or --topics '.*' for all")
	}
	return spec, exit.With(exit.Usage, spec.Check())
}

func newCreateCommand() *cobra.Command {
	var f definitionFlags
	return onMirror(f.addTo(&cobra.Command{
		Use:   "create NAME --from ADDRESS-OR-CONTEXT --topics PATTERN",
		Short: "Begin to copy topics from another cluster",
		Long: `Create a mirror. The brokers, not this command, connect to the source, and only read there. They store the
contents of the credential files, unless --from-login names a file of theirs. If they cannot reach the source, no mirror is left.

New topics that match follow later. Internal topics are never copied, and a name that begins with two underscores
needs a pattern that begins with them.`,
		Example: `  sluice mirror create old --from kafka-1:9092 --topics '.*' --acls
  sluice mirror create staging --from staging --topics 'orders|payments' --start 2h --schemas`,
	}), func(ctx context.Context, s session) error {
		spec, err := f.spec(s.cmd.Flags(), mirror.Spec{})
		if err != nil {
			return err
		}
		source, err := f.Source()
		if err != nil {
			return err
		}
		if err := s.request(ctx, func(ctx context.Context) error { return mirrors.Create(ctx, s.Client.Client, s.name, source, spec) }); err != nil {
			return err
		}
		m, err := s.await(ctx, contactTime, func(m mirrors.Mirror) bool { return m.Supervised })
		if err != nil {
			return err
		}
		if m.SourceCluster == "" && len(m.Problems) > 0 {
			undone := s.request(ctx, func(ctx context.Context) error { return mirrors.Delete(ctx, s.Client.Client, s.name) })
			reason := output.Clean(m.Problems[0].Detail)
			if m.Problems[0].State == status.Denied {
				reason += "; check --from-sasl-user, and --from-sasl-mechanism, which is PLAIN by default"
			}
			return errors.Join(fmt.Errorf("the brokers cannot mirror %s: %s", strings.Join(source.Seeds, ","), reason), undone)
		}
		supervisedAt := time.Now()
		return s.conclude(ctx, func(m mirrors.Mirror) bool { return m.Started(time.Since(supervisedAt)) })
	})
}

func newAlterCommand() *cobra.Command {
	var f definitionFlags
	return onMirror(f.addTo(&cobra.Command{
		Use:   "alter NAME",
		Short: "Change what a mirror copies, how fast, or with which login",
		Long: `Change the settings that are given. --from replaces the whole source, so give its login and registry again.
A topic that no longer matches is copied until you delete it here. --start applies to copies that begin later.
The change stays even if the mirror then fails, and the command exits with 1.`,
		Example: `  sluice mirror alter old --throttle 200MB
  sluice mirror alter old --from kafka-1:9093 --from-sasl-user mirror --from-sasl-password-file new-password.txt`,
	}), func(ctx context.Context, s session) error {
		m, err := s.known(ctx)
		if err != nil {
			return err
		}
		spec, err := f.spec(s.cmd.Flags(), m.Spec)
		if err != nil {
			return err
		}
		change := mirrors.Change{Spec: &spec}
		if changesSource(s.cmd.Flags()) {
			source, err := f.Source()
			if err != nil {
				return err
			}
			if m.Registry != "" && source.Registry == nil && !s.cmd.Flags().Changed("schemas") {
				return exit.Usagef("the mirror copies schemas: give --from-schema-registry again, or --schemas=false")
			}
			change.Source = &source
		}
		if err := s.alter(ctx, m, change); err != nil {
			return err
		}
		return s.settle(ctx, change)
	})
}

func changesSource(flags *pflag.FlagSet) (changes bool) {
	flags.Visit(func(flag *pflag.Flag) {
		changes = changes || flag.Name == "schemas" || strings.HasPrefix(flag.Name, "from")
	})
	return changes
}
