package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

func newFeaturesCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "features",
		Short: "Describe, upgrade and downgrade feature levels",
	}, newFeaturesDescribeCommand(), newFeaturesUpgradeCommand(), newFeaturesDowngradeCommand())
}

// feature is a row of `sluice cluster features describe`.
type feature struct {
	Name  string `json:"feature"`
	Level int16  `json:"level"` // finalized level; 0: disabled
	// Min and Max bound the levels that all brokers support.
	Min int16 `json:"supportedMin"`
	Max int16 `json:"supportedMax"`
}

func newFeaturesDescribeCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "Show the finalized and supported levels of each feature",
		Long: `Show each feature's finalized level and the levels that all brokers support. After upgrading the
last node, run "sluice cluster features upgrade" to enable the new release's features.`,
		Example: `  sluice cluster features describe`,
		Args:    exit.Args(cobra.NoArgs),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, _ []string) error {
			features, err := fetchFeatures(ctx, c)
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), features, func(w io.Writer) error {
				table := output.NewTable("FEATURE", "LEVEL", "SUPPORTED")
				for _, f := range features {
					table.Row(f.Name, levelText(f.Name, f.Level), fmt.Sprintf("%d to %s", f.Min, levelText(f.Name, f.Max)))
				}
				return table.Write(w)
			})
		}),
	}
	return f.AddTo(cmd)
}

// fetchFeatures queries every broker, because brokers may run different releases.
func fetchFeatures(ctx context.Context, c *connect.Client) ([]feature, error) {
	versions, err := c.Admin.ApiVersions(ctx)
	if err != nil {
		return nil, c.Explain(err)
	}
	known, supporters := map[string]feature{}, map[string]int{}
	var finalized []kmsg.ApiVersionsResponseFinalizedFeature
	epoch := int64(-1) // of finalized; a broker's metadata may be stale
	for _, broker := range versions.Sorted() {
		if broker.Err != nil {
			return nil, c.Explain(broker.Err)
		}
		raw := broker.Raw()
		for _, s := range raw.SupportedFeatures {
			f := feature{Name: s.Name, Min: s.MinVersion, Max: s.MaxVersion}
			if before, is := known[s.Name]; is {
				f.Min = max(f.Min, before.Min)
				f.Max = min(f.Max, before.Max)
			}
			known[s.Name] = f
			supporters[s.Name]++
		}
		if raw.FinalizedFeaturesEpoch > epoch {
			epoch, finalized = raw.FinalizedFeaturesEpoch, raw.FinalizedFeatures
		}
	}
	for name, n := range supporters {
		if n < len(versions) {
			known[name] = feature{Name: name}
		}
	}
	for _, f := range finalized {
		row := known[f.Name]
		row.Name = f.Name
		row.Level = f.MaxVersionLevel
		known[f.Name] = row
	}
	features := []feature{}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		features = append(features, known[name])
	}
	return features, nil
}

// levelText formats a level, with Kafka's name for it if there is one.
func levelText(name string, level int16) string {
	if name == connect.MetadataVersion {
		if release := connect.MetadataVersionName(level); release != "" {
			return fmt.Sprintf("%d (%s)", level, release)
		}
	}
	return strconv.Itoa(int(level))
}

// The upgrade types of UpdateFeatures.
const (
	upgradeOnly     int8 = 1
	safeDowngrade   int8 = 2
	unsafeDowngrade int8 = 3
)

func newFeaturesUpgradeCommand() *cobra.Command {
	var f connect.Options
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "upgrade [FEATURE=LEVEL...]",
		Short: "Upgrade feature levels after all nodes run a new release",
		Long: `Upgrade feature levels atomically. Without arguments, features get the default levels of the newest
release that all brokers support. kraft.version can never be downgraded, so it changes only if
named.

For metadata.version, a release such as 4.0 can replace the level. An upgrade that changes the
metadata format cannot be undone.`,
		Example: `  sluice cluster features upgrade --dry-run
  sluice cluster features upgrade
  sluice cluster features upgrade metadata.version=4.0 transaction.version=2`,
		RunE: func(cmd *cobra.Command, args []string) error {
			chosen, err := connect.ParseLevels(args)
			if err != nil {
				return err
			}
			return updateFeatures(cmd, &f.Flags, &f.Format, chosen, upgradeOnly, dryRun)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without applying it")
	return f.AddTo(cmd)
}

func newFeaturesDowngradeCommand() *cobra.Command {
	var f connect.Options
	var unsafe, dryRun bool
	cmd := &cobra.Command{
		Use:   "downgrade FEATURE=LEVEL...",
		Short: "Downgrade feature levels before rolling nodes back",
		Long: `Downgrade feature levels atomically. Level 0 disables a feature. Without --unsafe, the cluster
rejects a downgrade that would lose metadata.`,
		Example: `  sluice cluster features downgrade metadata.version=4.3 --dry-run
  sluice cluster features downgrade transaction.version=0`,
		Args: exit.Args(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			chosen, err := connect.ParseLevels(args)
			if err != nil {
				return err
			}
			direction := safeDowngrade
			if unsafe {
				direction = unsafeDowngrade
			}
			return updateFeatures(cmd, &f.Flags, &f.Format, chosen, direction, dryRun)
		},
	}
	cmd.Flags().BoolVar(&unsafe, "unsafe", false, "downgrade even if metadata is lost")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "validate the change without applying it")
	return f.AddTo(cmd)
}

// updatedFeature is the result of updating one feature.
type updatedFeature struct {
	Name   string `json:"feature"`
	Before int16  `json:"before"`
	After  int16  `json:"after"`
}

// updateFeatures applies the chosen levels, or upgrades to the newest release if there are none.
func updateFeatures(cmd *cobra.Command, f *connect.Flags, format *output.Format, chosen map[string]int16, direction int8, dryRun bool) error {
	c, ctx, done, err := connect.ForCommand(cmd, f)
	if err != nil {
		return err
	}
	defer done()
	features, err := fetchFeatures(ctx, c)
	if err != nil {
		return err
	}
	if len(chosen) == 0 {
		chosen = newestLevels(features)
	}
	before := map[string]int16{}
	for _, f := range features {
		before[f.Name] = f.Level
	}
	updated := []updatedFeature{}
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.TimeoutMillis = int32(c.Timeout().Milliseconds())
	req.ValidateOnly = dryRun
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature = name
		u.MaxVersionLevel = chosen[name]
		u.UpgradeType = direction
		u.AllowDowngrade = direction != upgradeOnly
		req.FeatureUpdates = append(req.FeatureUpdates, u)
		updated = append(updated, updatedFeature{name, before[name], chosen[name]})
	}
	if len(updated) > 0 {
		resp, err := req.RequestWith(ctx, c.Client)
		if err != nil {
			return c.Explain(err)
		}
		if err := c.Refused("change the features", kerr.ErrorForCode(resp.ErrorCode), client.Text(resp.ErrorMessage)); err != nil {
			return err
		}
		for _, r := range resp.Results { // before Kafka 4.0 each feature has an error of its own
			if err := c.Refused("change "+r.Feature, kerr.ErrorForCode(r.ErrorCode), client.Text(r.ErrorMessage)); err != nil {
				return err
			}
		}
	}
	return format.Print(cmd.OutOrStdout(), updated, func(w io.Writer) error {
		if len(updated) == 0 {
			_, err := fmt.Fprintln(w, "nothing to upgrade: the features are at the levels of the newest release that all brokers support")
			return err
		}
		table := output.NewTable("FEATURE", "BEFORE", "AFTER")
		for _, u := range updated {
			table.Row(u.Name, levelText(u.Name, u.Before), levelText(u.Name, u.After))
		}
		if err := table.Write(w); err != nil || !dryRun {
			return err
		}
		_, err := fmt.Fprintln(w, "nothing was changed (--dry-run)")
		return err
	})
}

// newestLevels returns the upgrades needed to reach the newest release that all brokers support.
func newestLevels(features []feature) map[string]int16 {
	var release map[string]int16
	for _, f := range features {
		if f.Name == connect.MetadataVersion {
			release = connect.ReleaseLevels(connect.ReleaseAt(f.Max))
		}
	}
	levels := map[string]int16{}
	for _, f := range features {
		if level := min(release[f.Name], f.Max); level > f.Level && f.Name != "kraft.version" {
			levels[f.Name] = level
		}
	}
	return levels
}
