package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/spf13/cobra"

	"sluice/broker/manage"
	"sluice/cmd/sluice/internal/cli/exit"
)

// demoRegistryPort is the usual port of a schema registry.
const demoRegistryPort = 8081

func NewDemoCommand() *cobra.Command {
	f := serveFlags{profile: "dev", ephemeral: true, nodes: 3, logFormat: "console"}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a three-node cluster with sample traffic and a guided tour",
		Long: `Run three in-memory nodes with sample producers and consumers, until Ctrl-C.

Open the printed URL to watch the cluster work and to take the guided tour. Your own clients
can connect too. Nothing is written to disk.`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.admin == "" || f.admin == "off" {
				return exit.Usagef("the demo needs the console: give --admin a HOST:PORT")
			}
			f.adminSet = cmd.Flag("admin").Changed
			if !cmd.Flag("schema-registry").Changed && !portsAreFree(demoRegistryPort, f.nodes) {
				f.registry = "localhost:0"
			}
			return runDemo(cmd.Context(), f, cmd.OutOrStdout())
		},
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&f.listen, "listen", "localhost:9092", "serve clients on `HOST:PORT` and the next two ports")
	flags.StringVar(&f.admin, "admin", "localhost:9644", "serve the console on `HOST:PORT` and the next two ports")
	flags.StringVar(&f.registry, "schema-registry", fmt.Sprint("localhost:", demoRegistryPort),
		"serve the schema registry on `HOST:PORT` and the next two ports; by default on free ones if those are taken")
	flags.StringVar(&f.logLevel, "log-level", "error", "log `LEVEL`: debug, info, warn or error")
	return cmd
}

// portsAreFree reports whether count consecutive ports can be bound on localhost.
func portsAreFree(first, count int) bool {
	for port := first; port < first+count; port++ {
		listener, err := net.Listen("tcp", fmt.Sprint("localhost:", port))
		if err != nil {
			return false
		}
		_ = listener.Close() // nothing has connected
	}
	return true
}

func runDemo(ctx context.Context, f serveFlags, out io.Writer) error {
	log, _, err := newLogger(f.logLevel, f.logFormat)
	if err != nil {
		return err
	}
	c, err := f.brokerConfig(log)
	if err != nil {
		return err
	}
	c.Environment = nil // KAFKA_* variables meant for another broker could break the tour
	interrupted, cancel := UntilSignal(ctx, log)
	defer cancel()
	demo, err := manage.StartDemo(interrupted, c)
	if err != nil {
		if interrupted.Err() != nil && ctx.Err() == nil {
			return errors.New("stopped before the demo had started")
		}
		return err
	}
	fmt.Fprintf(out, "Console      http://%[1]s/\nGuided tour  http://%[1]s/#/tour\nKafka        %[2]s\nSchemas      %[3]s\n\nPress Ctrl-C to stop.\n",
		demo.Nodes()[0].AdminAddress(), demo.Addresses()[0], demo.Nodes()[0].SchemaRegistryURL())
	select {
	case <-interrupted.Done():
	case <-demo.Failed():
	}
	stopping, cancelStop := context.WithTimeout(ctx, stopTimeout)
	defer cancelStop()
	return errors.Join(demo.Stop(stopping), demo.Err())
}
