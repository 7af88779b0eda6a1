package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/textfile"
)

// registry returns a client. As in rpk, the address defaults to the host of the first broker, and the
// brokers' login applies.
func (in *invocation) registry(c connection) (*schemas.Client, error) {
	port := strconv.Itoa(registryPort)
	address := cmp.Or(in.Local().Registry, "127.0.0.1:"+port)
	if hosts := splitHosts(c["registry.hosts"], port); len(hosts) > 0 {
		address = hosts[0]
	} else if brokers := splitHosts(c["brokers"], port); len(brokers) > 0 {
		host, _, _ := net.SplitHostPort(brokers[0]) // empty if malformed, which the request reports
		address = net.JoinHostPort(host, port)
	}
	tls, tlsErr := c.isOn("registry.tls.enabled")
	insecure, insecureErr := c.isOn("registry.tls.insecure_skip_verify")
	security := connect.Security{TLS: true, Insecure: insecure, CA: c["registry.tls.ca"], Cert: c["registry.tls.cert"], Key: c["registry.tls.key"]}
	config, err := security.TLSConfig()
	if err := cmp.Or(tlsErr, insecureErr, err); err != nil {
		return nil, err
	}
	scheme := "http://"
	if tls || insecure || security.CA+security.Cert != "" || strings.HasPrefix(c["registry.hosts"], "https://") {
		scheme = "https://"
	}
	return schemas.New(schemas.Options{
		URL: scheme + address, HTTP: &http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: config}},
		Authorize: func(r *http.Request) error {
			if c["user"] != "" {
				r.SetBasicAuth(c["user"], c["pass"])
			}
			return nil
		},
	})
}

var schemaTypes = map[string]schema.Type{"avro": schema.Avro, "avsc": schema.Avro, "proto": schema.Protobuf, "protobuf": schema.Protobuf, "json": schema.JSON}

func schemaCreate(ctx context.Context, in *invocation) error {
	path := in.flags.String("schema", "", "the schema's `FILE`")
	typeName := in.flags.String("type", "", "avro, protobuf or json; by default the file's name decides")
	references := in.flags.StringSlice("references", nil, "imports, each `NAME:SUBJECT:VERSION`")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if in.flags.NArg() != 1 || *path == "" {
		return errors.New("want SUBJECT --schema FILE")
	}
	text, err := textfile.ReadFile(*path, schema.MaxSourceBytes)
	if err != nil {
		return err
	}
	d := schemas.Definition{Type: schemaTypes[strings.ToLower(*typeName)], Text: string(text)}
	if *typeName == "" {
		d.Type = cmp.Or(schemas.TypeOfFile(*path, text), schemaTypes[(*path)[strings.LastIndexByte(*path, '.')+1:]])
	}
	if d.Type == "" {
		return errors.New("--type: want avro, protobuf or json")
	}
	for _, reference := range *references {
		parts := strings.Split(reference, ":")
		version, err := strconv.Atoi(parts[len(parts)-1])
		if len(parts) != 3 || err != nil {
			return fmt.Errorf("--references %s: want NAME:SUBJECT:VERSION", reference)
		}
		d.References = append(d.References, schemas.Reference{Name: parts[0], Subject: parts[1], Version: version})
	}
	registry, err := in.registry(c)
	if err != nil {
		return err
	}
	v, err := registry.Register(ctx, in.flags.Arg(0), d, false)
	if err != nil {
		return err
	}
	return in.printTable("SUBJECT\tVERSION\tID\tTYPE", fmt.Sprintf("%s\t%d\t%d\t%s", v.Subject, v.Version, v.ID, v.Type))
}
