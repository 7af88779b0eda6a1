package config

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sluice/internal/properties"
	"sluice/internal/textfile"
)

// providerReference matches ${provider:key} and ${provider:path:key}.
var providerReference = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// providerClasses are the config providers that ship with Kafka (KIP-421).
var providerClasses = map[string]func(p provider, path, key string) (string, error){
	"org.apache.kafka.common.config.provider.EnvVarConfigProvider":    provider.fromEnv,
	"org.apache.kafka.common.config.provider.FileConfigProvider":      provider.fromFile,
	"org.apache.kafka.common.config.provider.DirectoryConfigProvider": provider.fromDirectory,
}

// resolveProviders replaces provider references in the static configs. Dynamic configs are never
// resolved, because that would let a client read the broker's files and environment.
//
// As in Kafka, an unresolved reference stays as written. In a secret that is an error: the text of
// the reference would become the password.
func (l layers) resolveProviders(environ []string) (warnings []Warning, errs []error) {
	written := maps.Clone(l.static)
	declared := splitCSV(written["config.providers"])
	for _, key := range slices.Sorted(maps.Keys(written)) {
		l.static[key] = providerReference.ReplaceAllStringFunc(written[key], func(reference string) string {
			parts := providerReference.FindStringSubmatch(reference)
			if !slices.Contains(declared, parts[1]) {
				return reference
			}
			value, err := provider{name: parts[1], configs: written, environ: environ}.get(parts[2], parts[3])
			if err == nil {
				return value
			}
			message := fmt.Sprintf("cannot resolve %s: %v", reference, err)
			if row := brokerRow(key); row != nil && row.Type == Password {
				errs = append(errs, l.keyError(key, message))
			} else {
				warnings = append(warnings, Warning{Key: key, Source: l.origin[key], Message: message})
			}
			return reference
		})
	}
	return warnings, errs
}

// provider is one entry of config.providers.
type provider struct {
	name    string
	configs map[string]string
	environ []string
}

func (p provider) setting(suffix string) string {
	return strings.TrimSpace(p.configs["config.providers."+p.name+"."+suffix])
}

func (p provider) get(path, key string) (string, error) {
	get, ok := providerClasses[p.setting("class")]
	if !ok {
		return "", fmt.Errorf("config.providers.%s.class must be one of %s", p.name,
			strings.Join(slices.Sorted(maps.Keys(providerClasses)), ", "))
	}
	return get(p, path, key)
}

func (p provider) fromEnv(path, name string) (string, error) {
	if path != "" {
		return "", errors.New("the environment provider takes no path")
	}
	if pattern := p.setting("param.allowlist.pattern"); pattern != "" {
		allowed, err := regexp.MatchString("^(?:"+pattern+")$", name)
		if err != nil {
			return "", fmt.Errorf("allowlist.pattern: %w", err)
		}
		if !allowed {
			return "", fmt.Errorf("%s does not match allowlist.pattern", name)
		}
	}
	for _, variable := range slices.Backward(p.environ) {
		if value, ok := strings.CutPrefix(variable, name+"="); ok {
			return value, nil
		}
	}
	return "", fmt.Errorf("%s is not set", name)
}

func (p provider) fromFile(path, key string) (string, error) {
	path, err := p.allowedPath(path)
	if err != nil {
		return "", err
	}
	values, err := properties.ReadFile(path)
	if err != nil {
		return "", err
	}
	value, ok := values[key]
	if !ok {
		return "", fmt.Errorf("%s has no key %s", path, key)
	}
	return value, nil
}

func (p provider) fromDirectory(dir, name string) (string, error) {
	dir, err := p.allowedPath(dir)
	if err != nil {
		return "", err
	}
	if name != filepath.Base(name) {
		return "", fmt.Errorf("%q is not a file name", name)
	}
	content, err := textfile.ReadFile(filepath.Join(dir, name), PropertiesBytesMax)
	return string(content), err
}

// allowedPath cleans path and checks it against the provider's allowed.paths.
func (p provider) allowedPath(path string) (string, error) {
	if path == "" {
		return "", fmt.Errorf("the path is missing: write ${%s:PATH:KEY}", p.name)
	}
	contains := func(root string) bool {
		relative, err := filepath.Rel(root, path)
		return err == nil && filepath.IsLocal(relative)
	}
	if roots := splitCSV(p.setting("param.allowed.paths")); len(roots) > 0 && !slices.ContainsFunc(roots, contains) {
		return "", fmt.Errorf("%s is outside allowed.paths", path)
	}
	return filepath.Clean(path), nil
}
