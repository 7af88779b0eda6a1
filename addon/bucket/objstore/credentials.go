package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"

	"sluice/protocol/ext/bucket"
)

const credentialsTimeout = 10 * time.Second

var errProfileRole = errors.New("Sluice does not assume a profile's role_arn; " +
	"give it the role as a web identity or as the role of its container or instance, or use a profile with credential_process")

// identity is the provider of a bucket's credentials. The first source that is configured decides: its
// failure is the request's failure. The client's own chain would try the next one instead, and so act
// as another identity. credentials.Credentials serializes the calls of the Provider methods.
type identity struct {
	location bucket.Location
	getenv   func(string) string

	// current is the source that was configured at the start, or else the first to give credentials.
	// It is nil until then, and never changes afterwards.
	current *source
	// unsigned is why requests have no signature. It is nil while they have one.
	unsigned atomic.Pointer[error]
}

// source is one place from which credentials can come.
type source struct {
	name     string
	provider credentials.Provider
	// guessed means that nothing says that the source exists, so its failure is no misconfiguration.
	guessed bool
}

// newIdentity refuses a configuration that can never work. It contacts nothing.
func newIdentity(l bucket.Location, getenv func(string) string) (*identity, error) {
	i := &identity{location: l, getenv: getenv}
	s, err := i.choose()
	if errors.Is(err, errProfileRole) {
		return nil, err
	}
	if s != nil && !s.guessed {
		i.current = s
	}
	return i, nil // a missing profile may still be written, as by a sidecar
}

// choose returns the first of: static keys, the environment, a profile, and the role of a web
// identity, container or instance. It returns nil if there is none.
func (i *identity) choose() (*source, error) {
	env := i.getenv
	if l := i.location; l.AccessKey != "" {
		return staticSource("the plugin's settings", l.AccessKey, l.SecretKey, "")
	}
	if key := env("AWS_ACCESS_KEY_ID"); key != "" {
		return staticSource("the environment", key, env("AWS_SECRET_ACCESS_KEY"), env("AWS_SESSION_TOKEN"))
	}
	if profile, err := i.profileSource(); profile != nil || err != nil {
		return profile, err
	}
	// The provider reads only the process's environment, and without these asks the instance.
	role := &credentials.IAM{Client: &http.Client{Timeout: credentialsTimeout}, Region: env("AWS_REGION")}
	role.EKSIdentity.TokenFile = env("AWS_WEB_IDENTITY_TOKEN_FILE")
	role.EKSIdentity.RoleARN = env("AWS_ROLE_ARN")
	role.EKSIdentity.RoleSessionName = env("AWS_ROLE_SESSION_NAME")
	role.Container.CredentialsRelativeURI = env("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
	role.Container.CredentialsFullURI = env("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	switch {
	case role.EKSIdentity.TokenFile != "":
		role.Endpoint = env("AWS_ENDPOINT_URL_STS")
		return &source{name: "the web identity", provider: role}, nil
	case role.Container.CredentialsRelativeURI != "", role.Container.CredentialsFullURI != "":
		return &source{name: "the container's role", provider: role}, nil
	case strings.EqualFold(env("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil, nil
	}
	return &source{name: "the instance's role", provider: role, guessed: true}, nil
}

func staticSource(name, key, secret, token string) (*source, error) {
	if secret == "" {
		return nil, fmt.Errorf("credentials from %s: the access key ID has no secret access key", name)
	}
	value := credentials.Value{AccessKeyID: key, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4}
	return &source{name: name, provider: &credentials.Static{Value: value}}, nil
}

// profileSource returns nil if the profile names no credentials, as one with only a region does.
func (i *identity) profileSource() (*source, error) {
	named := i.getenv("AWS_PROFILE")
	profile := cmp.Or(named, "default")
	var chosen *source
	exists := false
	for _, file := range i.profileFiles() {
		keys, found, err := readProfile(file, profile)
		switch {
		case err != nil:
			return nil, err
		case slices.Contains(keys, "role_arn"):
			return nil, fmt.Errorf("profile %q in %s: %w", profile, file, errProfileRole)
		case chosen == nil && slices.ContainsFunc(keys, namesCredentials):
			chosen = &source{name: fmt.Sprintf("profile %q in %s", profile, file), provider: &credentials.FileAWSCredentials{Filename: file, Profile: profile}}
		}
		exists = exists || found
	}
	if named != "" && !exists {
		return nil, fmt.Errorf("AWS_PROFILE names %q, which is in neither the shared credentials file nor the config file", named)
	}
	return chosen, nil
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

// readProfile returns the names of a profile's settings. A file that cannot be seen has no profiles.
func readProfile(file, profile string) (keys []string, found bool, err error) {
	if info, _ := os.Stat(file); info == nil {
		return nil, false, nil
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, false, err
	}
	parsed, err := ini.Load(content)
	if err != nil { // it quotes the line, which may hold a secret
		return nil, false, fmt.Errorf("%s is not a valid INI file", file)
	}
	for _, section := range parsed.Sections() {
		if name := section.Name(); name == profile || name == "profile "+profile {
			keys = append(keys, section.KeyStrings()...)
			found = true
		}
	}
	return keys, found, nil
}

func namesCredentials(key string) bool {
	return key == "aws_access_key_id" || key == "aws_secret_access_key" || key == "credential_process" || strings.HasPrefix(key, "sso_")
}

// RetrieveWithCredContext implements credentials.Provider.
func (i *identity) RetrieveWithCredContext(cc *credentials.CredContext) (value credentials.Value, err error) {
	s := i.current
	if s == nil {
		s, err = i.choose()
		if err != nil {
			return value, err
		}
	}
	if s == nil {
		return i.anonymous(errors.New("no credentials are configured")), nil
	}
	value, err = s.provider.RetrieveWithCredContext(cc)
	if err == nil && value.AccessKeyID == "" {
		err = errors.New("no access key ID")
	}
	switch {
	case err != nil && s.guessed && i.current == nil:
		return i.anonymous(fmt.Errorf("no credentials are configured, and %s gave none: %w", s.name, err)), nil
	case err != nil:
		return credentials.Value{}, fmt.Errorf("credentials from %s: %w", s.name, err)
	}
	i.current = s
	i.unsigned.Store(nil)
	return value, nil
}

// anonymous serves a server that needs no credentials, as in development.
func (i *identity) anonymous(why error) credentials.Value {
	i.unsigned.Store(&why)
	return credentials.Value{SignerType: credentials.SignatureAnonymous}
}

// Retrieve implements credentials.Provider.
func (i *identity) Retrieve() (credentials.Value, error) { return i.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider. Anonymity lasts until the server denies a request.
func (i *identity) IsExpired() bool { return i.current != nil && i.current.provider.IsExpired() }
