package console

import (
	"net/http"
	"slices"
	"strings"

	"sluice/addon/registry/schemas"
	"sluice/broker/web"
	"sluice/client/access"
)

// changeableRegistry returns the registry if it applies the user's own rights.
func (c *call) changeableRegistry() (*Registry, error) {
	switch {
	case c.registry == nil:
		return nil, errNoRegistry
	case c.registry.External:
		return nil, web.Errorf(http.StatusForbidden, "The console does not change an external registry.")
	}
	return c.registry, nil
}

type subjectDeletion struct {
	subjectName
	Version   *int `query:"version" json:"-" doc:"By default all versions."`
	Permanent bool `query:"permanent" json:"-" doc:"Records that were written with the schemas may then be unreadable."`
}

type deletedVersions struct {
	Versions []int `json:"versions"`
}

func (c *call) deleteSubject(q subjectDeletion) (deleted deletedVersions, err error) {
	registry, err := c.changeableRegistry()
	switch {
	case err != nil:
		return deleted, err
	case q.Subject == "", q.Version != nil && *q.Version < 1:
		return deleted, badRequest("the subject is required, and versions start at 1")
	case q.Version == nil:
		deleted.Versions, err = registry.DeleteSubject(c, q.Subject, q.Permanent)
		return deleted, err
	}
	version, err := registry.DeleteVersion(c, q.Subject, *q.Version, q.Permanent)
	return deletedVersions{[]int{version}}, err
}

type compatibilityChange struct {
	subjectName
	Level string `json:"level" doc:"DEFAULT removes the subject's own config."`
}

func (c *call) setCompatibility(q compatibilityChange) (empty, error) {
	registry, err := c.changeableRegistry()
	switch {
	case err != nil:
		return empty{}, err
	case q.Subject == "": // the registry would change its default
		return empty{}, badRequest("the subject is required")
	case q.Level == "DEFAULT":
		return empty{}, registry.ResetCompatibility(c, q.Subject)
	case !slices.Contains(schemas.Levels(), q.Level):
		return empty{}, badRequest("the level must be DEFAULT or one of %s", strings.Join(schemas.Levels(), ", "))
	}
	if err := access.CheckName(access.SubjectName, q.Subject); err != nil {
		return empty{}, badRequest("%w", err)
	}
	return empty{}, registry.SetCompatibility(c, q.Subject, q.Level)
}
