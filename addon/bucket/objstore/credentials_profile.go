package objstore

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

// A profile is a section of AWS's shared files.
type profile struct {
	name     string
	settings map[string]string // of both files; nil if neither has the profile
	own      *source           // its keys, process or SSO; nil if it names none
}

// profileSource returns nil if the profile names no credentials, as one with only a region does.
func (i *identity) profileSource() (*source, error) {
	named := i.getenv("AWS_PROFILE")
	p, err := i.readProfile(cmp.Or(named, "default"))
	switch {
	case err != nil:
		return nil, err
	case named != "" && p.settings == nil:
		return nil, fmt.Errorf("AWS_PROFILE names %q, which is in neither the shared credentials file nor the config file", named)
	case p.hasRole():
		return i.roleSource(p, i.tokenService(p), nil)
	}
	return p.own, nil
}

func (p profile) hasRole() bool {
	_, found := p.settings["role_arn"]
	return found
}

func (i *identity) readProfile(name string) (profile, error) {
	p := profile{name: name}
	for _, file := range slices.Backward(i.profileFiles()) {
		settings, err := readSettings(file, name)
		if err != nil {
			return p, err
		}
		if slices.ContainsFunc(slices.Collect(maps.Keys(settings)), namesCredentials) {
			p.own = &source{name: fmt.Sprintf("profile %q in %s", name, file), provider: &credentials.FileAWSCredentials{Filename: file, Profile: name}}
		}
		p.settings = overlay(p.settings, settings)
	}
	return p, nil
}

// profileFiles returns the shared credentials file and the config file, in order of precedence.
func (i *identity) profileFiles() []string {
	home := i.getenv("HOME")
	if runtime.GOOS == "windows" {
		home = i.getenv("USERPROFILE")
	}
	inHome := func(name string) string {
		if home == "" {
			return ""
		}
		return filepath.Join(home, ".aws", name)
	}
	return []string{cmp.Or(i.getenv("AWS_SHARED_CREDENTIALS_FILE"), inHome("credentials")), cmp.Or(i.getenv("AWS_CONFIG_FILE"), inHome("config"))}
}

// readSettings returns nil if the file lacks the profile. A file that cannot be seen has no profiles.
func readSettings(file, profile string) (settings map[string]string, _ error) {
	if info, _ := os.Stat(file); info == nil {
		return nil, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	parsed, err := ini.Load(content)
	if err != nil { // it quotes the line, which may hold a secret
		return nil, fmt.Errorf("%s is not a valid INI file", file)
	}
	for _, section := range parsed.Sections() {
		if name := section.Name(); name == profile || name == "profile "+profile {
			settings = overlay(settings, section.KeysHash())
		}
	}
	return settings, nil
}

// overlay returns nil only if both are nil.
func overlay(below, above map[string]string) map[string]string {
	if below == nil {
		return above
	}
	maps.Copy(below, above)
	return below
}

func namesCredentials(key string) bool {
	return key == "aws_access_key_id" || key == "aws_secret_access_key" || key == "credential_process" || strings.HasPrefix(key, "sso_")
}
