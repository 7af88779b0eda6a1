package registry

// The routes of configs, modes and contexts, and those that describe the server.

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"

	"sluice/addon/registry/catalog"
)

// apiVersion is the release of Confluent's server whose API this one follows.
const apiVersion = "8.3.1"

func (c *call) readScope() (*catalog.Catalog, error) {
	if err := c.requireSight(c.scope()); err != nil {
		return nil, err
	}
	return c.Store.Latest(c.ctx)
}

// listScopesWithSettings spares a client two requests for each subject.
func (c *call) listScopesWithSettings() (any, error) {
	latest, err := c.Store.Confirmed(c.ctx)
	if err != nil {
		return nil, err
	}
	if c.confined { // its subjects have other names
		return nil, statusError(http.StatusNotFound)
	}
	hidden := func(scope string) bool { return !catalog.IsContext(scope) && !c.maySee(scope) }
	return map[string][]string{"scopes": append([]string{}, slices.DeleteFunc(latest.ScopesWithSettings(), hidden)...)}, nil
}

func (c *call) getConfig() (any, error) {
	latest, err := c.readScope()
	switch {
	case err != nil:
		return nil, err
	case c.flag("defaultToGlobal"), c.path["subject"] == "":
		return latest.EffectiveConfig(c.scope()), nil
	}
	return latest.Config(c.scope())
}

func (c *call) updateConfig() (any, error) {
	var update catalog.ConfigUpdate
	var updated catalog.UpdatedConfig
	if err := c.requireSettings(c.scope()); err != nil {
		return nil, err
	}
	if err := c.decode(&update); err != nil {
		return nil, err
	}
	c.ignore(update.Unknown()...)
	err := c.change(func(latest *catalog.Catalog) (scope, description string, records []catalog.Record, err error) {
		updated, records, err = latest.Configure(c.scope(), update)
		return c.scope(), "updated the config: " + updated.String(), records, err
	})
	return updated, err
}

func (c *call) deleteConfig() (any, error) {
	if err := c.requireSettings(c.scope()); err != nil {
		return nil, err
	}
	var old catalog.Config
	err := c.change(func(latest *catalog.Catalog) (scope, description string, records []catalog.Record, err error) {
		old, records, err = latest.DeleteConfig(c.scope())
		return c.scope(), "deleted the config", records, err
	})
	return old, err
}

func (c *call) getMode() (any, error) {
	latest, err := c.readScope()
	switch {
	case err != nil:
		return nil, err
	case c.flag("defaultToGlobal"), c.path["subject"] == "":
		return modeBody{latest.EffectiveMode(c.scope())}, nil
	}
	mode, err := latest.Mode(c.scope())
	return modeBody{mode}, err
}

func (c *call) setMode() (any, error) {
	var body struct {
		Mode json.RawMessage `json:"mode"` // null removes the mode, and an absent one is a mistake
	}
	if err := c.requireSettings(c.scope()); err != nil {
		return nil, err
	}
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	if string(body.Mode) == "null" {
		return body, c.clearMode()
	}
	var name string
	_ = json.Unmarshal(body.Mode, &name) // anything but a string is no mode either
	mode, err := catalog.ParseMode(name)
	if err == nil && mode == catalog.Import { // an import chooses IDs, which all subjects share
		err = c.requireCluster()
	}
	if err != nil {
		return nil, err
	}
	return body, c.change(func(latest *catalog.Catalog) (scope, description string, records []catalog.Record, err error) {
		records, err = latest.SetMode(c.scope(), mode, c.flag("force"))
		return c.scope(), "set the mode to " + string(mode), records, err
	})
}

// clearMode differs from a deletion in that the scope need not have a mode.
func (c *call) clearMode() error {
	_, err := c.deleteMode()
	if refusal, ok := errors.AsType[*catalog.Error](err); ok && refusal.Code == catalog.SubjectNotFound {
		return nil
	}
	return err
}

func (c *call) deleteMode() (any, error) {
	if err := c.requireSettings(c.scope()); err != nil {
		return nil, err
	}
	var old modeBody
	err := c.change(func(latest *catalog.Catalog) (scope, description string, records []catalog.Record, err error) {
		old.Mode, records, err = latest.DeleteMode(c.scope(), c.flag("recursive"))
		return c.scope(), "deleted the mode", records, err
	})
	return old, err
}

func (c *call) listContexts() (any, error) {
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, err
	}
	other := func(context string) bool { return !strings.HasPrefix(context, c.query.Get("contextPrefix")) }
	return page(c, slices.DeleteFunc(latest.Contexts(), other)), nil
}

func (c *call) deleteContext() (any, error) {
	if err := c.requireCluster(); err != nil {
		return nil, err
	}
	context := contextNamed(c.path["context"])
	return noContent{}, c.change(func(latest *catalog.Catalog) (scope, description string, records []catalog.Record, err error) {
		records, err = latest.DeleteContext(context)
		return catalog.Qualify(context, ""), "deleted the context", records, err
	})
}

func (c *call) root() (any, error) { return struct{}{}, nil }

// noAssociations makes serializers fall back to the subject that the topic's name gives.
func (c *call) noAssociations() (any, error) { return []struct{}{}, nil }

func (c *call) clusterID() (any, error) {
	clusters := map[string]string{"kafka-cluster": c.ClusterID, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"scope": map[string]any{"path": []string{}, "clusters": clusters}, "id": ""}, nil
}

// deployment has no attributes, which name Confluent's paid editions.
func (c *call) deployment() (any, error) { return map[string][]string{"attributes": {}}, nil }

func (c *call) serverVersion() (any, error) {
	return map[string]string{"version": apiVersion, "commitId": "sluice-" + c.Version}, nil
}
