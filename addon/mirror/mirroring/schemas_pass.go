package mirroring

// The supervisor's steps for schemas. Its copies bring the schemas that no record has asked for, and their
// failures are the mirror's reported problems.

import (
	"context"
	"fmt"

	"sluice/broker/service"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/replication/metadata"
)

// RegistryMirror returns a mirror that copies schemas into this cluster, or "". Until it has stopped, a new
// schema here would take an ID that the source may issue.
func RegistryMirror(image *metadata.Image) string {
	configs := clusterConfigs(image)
	for _, name := range mirror.Names(configs) {
		d, _ := definition.Read(configs, name) // the supervisor reports the error
		if d.Source.Registry == nil {
			continue
		}
		if d.Goal == mirror.Run || d.Goal == mirror.Pause || len(markedTopics(image, name)) > 0 {
			return name
		}
	}
	return ""
}

// skipUncopiedSchemaIDs keeps a new schema here from taking an ID that copied records use for another, by
// which they would decode as something else. The mirror may not see that the source has a registry, so it
// assumes one.
func (p *pass) skipUncopiedSchemaIDs(ctx context.Context) error {
	if p.definition.Source.Registry != nil {
		return nil
	}
	return p.skipIDs(ctx, 0)
}

// schemaReport is the outcome of one of the supervisor's copies.
type schemaReport struct {
	done     chan struct{}
	findings // complete once done is closed
}

// followSchemas is the supervisor's step. The copy runs beside the passes, so that a slow registry
// delays no topic and no group.
func (p *pass) followSchemas(ctx context.Context, due bool) {
	if p.definition.Source.Registry == nil {
		return
	}
	m := p.memory
	if m.nextSchemas == nil && (due || m.schemas == nil || len(m.schemas.problems) > 0) {
		m.nextSchemas = p.beginSchemas(ctx)
	}
	if m.nextSchemas != nil && isClosed(m.nextSchemas.done) {
		m.schemas = m.nextSchemas
		m.nextSchemas = nil
	}
	if m.schemas != nil {
		p.found.add(m.schemas.findings)
	}
}

// beginSchemas starts a copy, and waits a while for it, so that this pass can usually report the outcome.
func (p *pass) beginSchemas(ctx context.Context) *schemaReport {
	report := &schemaReport{done: make(chan struct{})}
	p.background(func(ctx context.Context) {
		defer close(report.done)
		report.check("schemas", p.copySchemas(ctx, &report.findings))
	})
	patience := schemaPatience
	if p.scope.Goal.Drains() { // or an import could follow the switch-over
		patience = passTimeout
	}
	began := p.o.Clock.Elapsed()
	service.After(patience).OrOn(report.done).Wait(ctx, p.o.Clock)
	p.spared += p.o.Clock.Elapsed() - began
	return report
}

// copySchemas may outlast its pass, so it reads only the fields that no step changes.
func (p *pass) copySchemas(ctx context.Context, notes *findings) error {
	if err := p.requireRegistry(); err != nil {
		return err
	}
	copied, err := p.o.copyRegistry(ctx, p.definition.Source, p.registry)
	if hidden := copied.theirs.Unreadable; len(hidden) > 0 {
		notes.note("the source's registry hides %d subjects from the mirror's user, such as %s", len(hidden), hidden[0])
	}
	return err
}

func (p *pass) requireRegistry() error {
	if p.registry == nil {
		return fmt.Errorf("broker %d has no schema registry: start every broker with --schema-registry", p.o.Self)
	}
	return nil
}
