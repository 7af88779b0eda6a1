package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// errUnusableRole is wrapped in the error for a profile whose role no retry can assume.
var errUnusableRole = errors.New("its role_arn cannot be assumed")

// tokenService is where a profile's roles are assumed.
type tokenService struct{ endpoint, region string }

func (i *identity) tokenService(p profile) tokenService {
	region := cmp.Or(i.getenv("AWS_REGION"), i.getenv("AWS_DEFAULT_REGION"), p.settings["region"], i.location.Region, "us-east-1")
	regional := "https://sts." + region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		regional += ".cn"
	}
	return tokenService{cmp.Or(i.getenv("AWS_ENDPOINT_URL_STS"), i.getenv("AWS_ENDPOINT_URL"), regional), region}
}

// roleSource returns the role of p. users are the profiles whose source_profile has led to p.
func (i *identity) roleSource(p profile, sts tokenService, users []string) (*source, error) {
	settings := p.settings
	callers := slices.DeleteFunc([]string{"source_profile", "credential_source", "web_identity_token_file"}, func(key string) bool { return settings[key] == "" })
	seconds, err := strconv.Atoi(cmp.Or(settings["duration_seconds"], "3600"))
	switch {
	case len(callers) != 1:
		return nil, p.unusable("give exactly one of source_profile, credential_source and web_identity_token_file")
	case settings["mfa_serial"] != "":
		return nil, p.unusable("a broker cannot ask for the code of its mfa_serial")
	case err != nil:
		return nil, p.unusable("duration_seconds must be a whole number")
	case slices.Contains(users, p.name):
		return nil, p.unusable("source_profile leads back to it, and it has no keys")
	}
	name := fmt.Sprintf("the role of profile %q", p.name)
	client := &http.Client{Timeout: credentialsTimeout}
	var caller *source
	switch callers[0] {
	case "web_identity_token_file":
		token := func() (*credentials.WebIdentityToken, error) {
			content, err := os.ReadFile(settings["web_identity_token_file"])
			return &credentials.WebIdentityToken{Token: string(content), Expiry: seconds}, err
		}
		return &source{name: name, provider: &credentials.STSWebIdentity{
			Client: client, STSEndpoint: sts.endpoint, RoleARN: settings["role_arn"], GetWebIDTokenExpiry: token,
		}}, nil
	case "credential_source":
		caller, err = i.callerInEnvironment(p)
	default:
		caller, err = i.callerInProfile(p, sts, users)
	}
	if err != nil {
		return nil, err
	}
	role := &credentials.STSAssumeRole{Client: client, STSEndpoint: sts.endpoint, Options: credentials.STSAssumeRoleOptions{
		Location: sts.region, RoleARN: settings["role_arn"], ExternalID: settings["external_id"], DurationSeconds: seconds,
		RoleSessionName: cmp.Or(settings["role_session_name"], "sluice"),
	}}
	return &source{name: name, provider: assumedRole{role, caller}}, nil
}

func (p profile) unusable(why string) error {
	return fmt.Errorf("profile %q: %w: %s", p.name, errUnusableRole, why)
}

// callerInEnvironment refuses a credential_source other than the role that the environment gives. The
// provider follows the environment, and so would call as another identity. The value Environment has no
// use, because keys in the environment come before any profile.
func (i *identity) callerInEnvironment(p profile) (*source, error) {
	given := p.settings["credential_source"]
	want := map[string]string{"EcsContainer": containerRole, "Ec2InstanceMetadata": instanceRole}[given]
	switch s := i.environmentRole(); {
	case want == "":
		return nil, p.unusable(fmt.Sprintf("credential_source must be EcsContainer or Ec2InstanceMetadata, not %q", given))
	case s == nil || s.name != want:
		return nil, p.unusable(fmt.Sprintf("credential_source is %s, but the AWS_ variables do not select %s", given, want))
	default:
		return s, nil
	}
}

// callerInProfile prefers the keys of the source_profile to its role, as AWS's libraries do. So a profile
// can be its own source.
func (i *identity) callerInProfile(p profile, sts tokenService, users []string) (*source, error) {
	caller, err := i.readProfile(p.settings["source_profile"])
	switch {
	case err != nil:
		return nil, err
	case caller.hasRole() && caller.settings["aws_access_key_id"] == "":
		return i.roleSource(caller, sts, append(users, p.name))
	case caller.own == nil:
		return nil, fmt.Errorf("the source_profile of profile %q is %q, which is missing or has no credentials", p.name, caller.name)
	}
	return caller.own, nil
}

// assumedRole asks its caller's source again for each renewal, because those credentials may expire too.
type assumedRole struct {
	role   *credentials.STSAssumeRole
	caller *source
}

// RetrieveWithCredContext implements credentials.Provider.
func (a assumedRole) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := a.caller.retrieve(cc)
	if err != nil {
		return credentials.Value{}, fmt.Errorf("%s: %w", a.caller.name, err)
	}
	a.role.Options.AccessKey = keys.AccessKeyID
	a.role.Options.SecretKey = keys.SecretAccessKey
	a.role.Options.SessionToken = keys.SessionToken
	return a.role.RetrieveWithCredContext(cc)
}

// Retrieve implements credentials.Provider.
func (a assumedRole) Retrieve() (credentials.Value, error) { return a.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (a assumedRole) IsExpired() bool { return a.role.IsExpired() }
