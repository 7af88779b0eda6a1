package kafkatool

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sluice/cmd/sluice/internal/standin/imageenv"
)

// storage needs no translation: `sluice format` has the flags of Kafka's storage tool.
func storage(_ context.Context, in *invocation) error {
	command, err := in.subcommand("format", "random-uuid")
	if err != nil {
		return fmt.Errorf("%w; `sluice dump` prints meta.properties, and `sluice cluster features` the feature levels", err)
	}
	return in.runSluice(append([]string{command}, in.args...))
}

func serverStart(_ context.Context, in *invocation) error {
	overrides := in.flags.StringArray("override", nil, "a broker config, `KEY=VALUE`")
	in.refuse("daemon", "run the broker under systemd, or use `nohup kafka-server-start FILE >server.log 2>&1 &`")
	if err := in.parse("server.properties"); err != nil {
		return err
	}
	args := []string{"serve", "--kafka-log-lines", "--config", in.flags.Arg(0)}
	file, err := filepath.Abs(in.flags.Arg(0))
	if err != nil {
		return err
	}
	container := imageenv.Container{Environ: in.Environ, FS: os.DirFS("/"), ConfigFile: file, Overrides: map[string]string{}}
	for _, override := range *overrides {
		args = append(args, "--set", override)
		key, value, _ := strings.Cut(override, "=")
		container.Overrides[key] = value
	}
	if imageenv.Adapts(container) {
		args = append(args, "--image", "--image-arguments")
	}
	return in.runSluice(args)
}

// runSluice runs serve or format, in image mode if the arguments name Confluent's generated file.
func (in *invocation) runSluice(args []string) error {
	if slices.ContainsFunc(args, func(arg string) bool { return strings.TrimPrefix(arg, "--config=") == imageenv.ConfluentConfigFile }) {
		args = append(args, "--image")
	}
	return in.Sluice(args...)
}
