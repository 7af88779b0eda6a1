package objstore

// AWS's own library would replace this file and the two beside it, but a node without a bucket pays for it
// too. Linking aws-sdk-go-v2/config 1.34.9 adds 2.4 MB to the binary and 2 MiB to the resident memory of an
// idle node, which has none to spare within its target of 40 MiB. Its STS client alone adds 1 MiB. So Sluice
// chooses the source, and the providers of the S3 client fetch the credentials.

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"sluice/protocol/ext/bucket"
)

const credentialsTimeout = 10 * time.Second

// The names of the roles that the environment gives.
const (
	containerRole = "the container's role"
	instanceRole  = "the instance's role"
)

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

// retrieve fails for empty credentials, with which the client would send a request unsigned.
func (s *source) retrieve(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := s.provider.RetrieveWithCredContext(cc)
	if err == nil && value.AccessKeyID == "" {
		err = errors.New("no access key ID")
	}
	return value, err
}

// newIdentity refuses a configuration that can never work. It contacts nothing.
func newIdentity(l bucket.Location, getenv func(string) string) (*identity, error) {
	i := &identity{location: l, getenv: getenv}
	s, err := i.choose()
	if errors.Is(err, errUnusableRole) {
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
	return i.environmentRole(), nil
}

// environmentRole returns the role of a web identity, container or instance, or nil.
func (i *identity) environmentRole() *source {
	env := i.getenv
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
		return &source{name: "the web identity", provider: role}
	case role.Container.CredentialsRelativeURI != "", role.Container.CredentialsFullURI != "":
		return &source{name: containerRole, provider: role}
	case strings.EqualFold(env("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil
	}
	return &source{name: instanceRole, provider: role, guessed: true}
}

func staticSource(name, key, secret, token string) (*source, error) {
	if secret == "" {
		return nil, fmt.Errorf("credentials from %s: the access key ID has no secret access key", name)
	}
	value := credentials.Value{AccessKeyID: key, SecretAccessKey: secret, SessionToken: token, SignerType: credentials.SignatureV4}
	return &source{name: name, provider: &credentials.Static{Value: value}}, nil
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
	value, err = s.retrieve(cc)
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
