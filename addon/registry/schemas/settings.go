package schemas

// The configs and modes of a scope: a subject, a context such as ":.c:", or "" for the registry.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// GlobalScope has the settings that apply in every context. The scope "" is only the default context.
const GlobalScope = ":.__GLOBAL:"

// The modes that this package acts on.
const (
	ReadWriteMode = "READWRITE"
	ImportMode    = "IMPORT"
)

// ContextOf returns the scope of a subject's context.
func ContextOf(subject string) string {
	if !strings.HasPrefix(subject, ":.") {
		return ""
	}
	return inContextOf(subject, "")
}

func settingPath(kind, scope string) string {
	return strings.TrimSuffix("/"+kind+"/"+url.PathEscape(scope), "/")
}

// Config is a scope's config, in the fields of the request that sets it, such as "compatibility".
type Config map[string]json.RawMessage

// LevelField is the field of a Config that holds the compatibility level.
const LevelField = "compatibility"

// Config returns a scope's own config, which is empty if it has none. A registry adds the inherited
// compatibility level to any other, and reports for the scope "" all that applies to it.
func (c *Client) Config(ctx context.Context, scope string) (Config, error) {
	config := Config{}
	err := failed(c.api.Do(ctx, http.MethodGet, settingPath("config", scope), nil, &config), "get the config of %s", cmp.Or(scope, "the registry"))
	if level, has := config["compatibilityLevel"]; has {
		delete(config, "compatibilityLevel")
		config[LevelField] = level
	}
	return config, ignoreNotFound(err)
}

// UpdateConfig sets fields of a scope's config, and keeps the others.
func (c *Client) UpdateConfig(ctx context.Context, scope string, fields Config) error {
	var echo Config
	err := c.api.Do(ctx, http.MethodPut, settingPath("config", scope), fields, &echo)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if err == nil && echo[name] == nil {
			return fmt.Errorf("the registry ignores the config %s", name)
		}
	}
	return failed(err, "set the config of %s", cmp.Or(scope, "the registry"))
}

// ScopesWithSettings returns the visible scopes that have a config or a mode of their own. It returns nil if the
// registry does not list them, as only Sluice's does.
func (c *Client) ScopesWithSettings(ctx context.Context) map[string]bool {
	var listed struct{ Scopes []string }
	if c.api.Do(ctx, http.MethodGet, "/sluice/settings", nil, &listed) != nil || listed.Scopes == nil {
		return nil
	}
	scopes := map[string]bool{}
	for _, scope := range listed.Scopes {
		scopes[scope] = true
	}
	return scopes
}

type modeBody struct {
	Mode string `json:"mode"`
}

// Mode returns a scope's own mode, or "". For the scope "", a registry reports the one that applies.
func (c *Client) Mode(ctx context.Context, scope string) (string, error) {
	var body modeBody
	err := failed(c.api.Do(ctx, http.MethodGet, settingPath("mode", scope), nil, &body), "get the mode of %s", cmp.Or(scope, "the registry"))
	return body.Mode, ignoreNotFound(err)
}

// SetMode sets a scope's own mode, or removes it if mode is "". The scope keeps its schemas.
func (c *Client) SetMode(ctx context.Context, scope, mode string) error {
	path, name := settingPath("mode", scope), cmp.Or(scope, "the registry")
	if mode == "" {
		return ignoreNotFound(failed(c.api.Do(ctx, http.MethodDelete, path, nil, new(modeBody)), "remove the mode of %s", name))
	}
	// Without force, IMPORT mode deletes the soft-deleted versions for good.
	err := c.api.Do(sr.WithParams(ctx, sr.Force), http.MethodPut, path, modeBody{mode}, new(modeBody))
	return failed(err, "put %s in mode %s", name, mode)
}

func ignoreNotFound(err error) error {
	if IsNotFound(err) {
		return nil
	}
	return err
}

// WithoutChecks runs f while a subject has the compatibility level NONE.
func (c *Client) WithoutChecks(ctx context.Context, subject string, f func() error) (err error) {
	own, err := c.Config(ctx, subject)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
		defer cancel()
		if len(own) == 0 {
			err = cmp.Or(err, c.ResetCompatibility(ctx, subject))
		} else {
			err = cmp.Or(err, c.UpdateConfig(ctx, subject, Config{LevelField: own[LevelField]}))
		}
	}()
	if err := c.SetCompatibility(ctx, subject, "NONE"); err != nil {
		return err
	}
	return f()
}
