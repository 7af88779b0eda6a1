package schema

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// localFlags name schema files, which need no registry.
type localFlags struct {
	key, value localPart
	importDirs []string
}

type localPart struct{ file, message string }

func (f *localFlags) of(part schemas.Part) *localPart {
	if part == schemas.Key {
		return &f.key
	}
	return &f.value
}

func (f *localFlags) add(cmd *cobra.Command, verb string) {
	for _, part := range []schemas.Part{schemas.Value, schemas.Key} {
		name := part.String()
		cmd.Flags().StringVar(&f.of(part).file, name+"-schema-file", "", verb+" each "+name+" with a .proto, descriptor set or .avsc `FILE`, without a registry")
		cmd.Flags().StringVar(&f.of(part).message, name+"-message", "", "the `NAME` of the "+name+"'s Protobuf message")
	}
	cmd.Flags().StringArrayVar(&f.importDirs, "proto-path", nil, "also look for Protobuf imports and Avro types in `DIR`; may be given several times")
}

// read returns nil if the part has no file.
func (f *localFlags) read(part schemas.Part) (*schemas.Local, error) {
	p := f.of(part)
	if p.file == "" {
		return nil, nil
	}
	local, err := schemas.ReadLocal(p.file, p.message, f.importDirs)
	if errors.Is(err, schemas.ErrWhichMessage) {
		err = fmt.Errorf("%w; choose with --%s-message", err, part)
	}
	if err != nil {
		return nil, exit.Usagef("--%s-schema-file: %s", part, output.CleanLines(err.Error()))
	}
	return local, nil
}

// topicConfigs returns the configs that may attach schemas to a topic.
func topicConfigs(ctx context.Context, cluster *connect.Flags, topic string) (map[string]string, error) {
	c, err := cluster.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := c.Bound(ctx)
	defer cancel()
	return client.VisibleConfigs(ctx, c.Client, topic), nil
}

// cleaned makes the text of an error, which may be nil, safe for a terminal.
func cleaned(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(output.CleanLines(err.Error()))
}
