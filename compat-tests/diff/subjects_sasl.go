package diff

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// saslSubjects run on a PLAINTEXT listener. Package clients compares logins, and the token APIs
// after a login.
var saslSubjects = []subject{
	{
		key:   kmsg.SASLHandshake,
		valid: func(*Run, *side, int16, int) kmsg.Request { return &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"} },
	},
	{
		key: kmsg.SASLAuthenticate,
		valid: func(*Run, *side, int16, int) kmsg.Request {
			return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00a\x00b")}
		},
	},
	{
		key: kmsg.DescribeUserSCRAMCredentials, alone: true, // an empty list describes all users
		valid: func(r *Run, _ *side, _ int16, _ int) kmsg.Request {
			return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: r.name("u")}}}
		},
	},
	{
		key: kmsg.AlterUserSCRAMCredentials,
		valid: func(r *Run, _ *side, _ int16, n int) kmsg.Request {
			return &kmsg.AlterUserSCRAMCredentialsRequest{
				Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: r.name(fmt.Sprint("u", n-1)), Mechanism: 1}},
				Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
					Name: r.name(fmt.Sprint("u", n)), Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: []byte("salted"),
				}},
			}
		},
	},
	{
		key: kmsg.CreateDelegationToken,
		valid: func(*Run, *side, int16, int) kmsg.Request {
			return &kmsg.CreateDelegationTokenRequest{
				OwnerPrincipalType: new("User"), MaxLifetimeMillis: -1,
				Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "a"}},
			}
		},
	},
	{
		key: kmsg.RenewDelegationToken,
		valid: func(*Run, *side, int16, int) kmsg.Request {
			return &kmsg.RenewDelegationTokenRequest{HMAC: []byte("mac"), RenewTimeMillis: 1}
		},
	},
	{
		key: kmsg.ExpireDelegationToken,
		valid: func(*Run, *side, int16, int) kmsg.Request {
			return &kmsg.ExpireDelegationTokenRequest{HMAC: []byte("mac"), ExpiryPeriodMillis: 1}
		},
	},
	{
		key: kmsg.DescribeDelegationToken,
		valid: func(*Run, *side, int16, int) kmsg.Request {
			return &kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: "a"}}}
		},
	},
}
