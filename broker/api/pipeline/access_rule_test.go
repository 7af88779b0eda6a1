package pipeline

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
)

func TestRows_DeclareTheirAccessRule(t *testing.T) {
	for _, row := range AllRows() {
		if rule, declared := row.access(BrokerListener); !declared || rule.doc == "" {
			t.Errorf("%s has no entry in accessRules", row.Name)
		}
	}
}

func TestCheckAccess(t *testing.T) {
	static, _, err := config.Load(config.Sources{Profile: config.DevProfile(), Overrides: map[string]string{"early.start.listeners": "early"}})
	if err != nil {
		t.Fatal(err)
	}
	root := Principal{Type: "User", Name: "root"}
	const served = replyPending
	for name, c := range map[string]struct {
		key       kmsg.Key
		origin    origin
		principal Principal
		listener  string
		loaded    bool
		want      replyKind
	}{
		"internal":                    {kmsg.Vote, originInternal, internalPrincipal, "", false, served},
		"envelope naming the node":    {kmsg.Vote, originForwarded, internalPrincipal, "EARLY", true, replyRespond},
		"API without a rule":          {kmsg.LeaderAndISR, originNetwork, root, "EARLY", true, replyHangup},
		"login while loading":         {kmsg.SASLHandshake, originNetwork, Anonymous, "EARLY", false, served},
		"client while loading":        {kmsg.DescribeConfigs, originNetwork, Anonymous, "EARLY", false, replyHangup},
		"super user while loading":    {kmsg.Vote, originNetwork, root, "EARLY", false, served},
		"late listener while loading": {kmsg.Vote, originNetwork, root, "LATE", false, replyHangup},
		"late listener":               {kmsg.Vote, originNetwork, root, "LATE", true, served},
	} {
		h := &Pipeline{
			Config:     func() *config.Broker { return static },
			Authorizer: authz.New(acl.Policy{SuperUsers: []acl.Principal{acl.UserNamed("root")}, AllowIfNoACL: !c.loaded}, nil),
		}
		if c.loaded {
			h.Authorizer.Load(func() *acl.Index { return new(acl.Index) })
		}
		r := &Row{Key: int16(c.key), failed: Failed}
		if i := slices.IndexFunc(AllRows(), func(known Row) bool { return known.Key == r.Key }); i >= 0 {
			r = &AllRows()[i]
		}
		reply, handled := checkAccess(&Context{
			pipeline: h, row: r, origin: c.origin, Principal: c.principal, Listener: c.listener,
		}, inbound{request: c.key.Request()})
		if handled != (c.want != served) || handled && reply.kind != c.want {
			t.Errorf("%s: handled %v with %+v", name, handled, reply)
		}
	}
}

// TestHandlers_ConsultTheAuthorizer probes the APIs in these lists.
func TestAccess_ChecksInHandlersAreListed(t *testing.T) {
	for kind, listed := range map[ListenerKind][]kmsg.Key{BrokerListener: apitest.CheckedOnBrokers, ControllerListener: apitest.CheckedOnControllers} {
		var checked []kmsg.Key
		for _, r := range AllRows() {
			if rule, _ := r.access(kind); r.Listeners&kind != 0 && rule.byHandler {
				checked = append(checked, kmsg.Key(r.Key))
			}
		}
		if diff := cmp.Diff(slices.Sorted(slices.Values(checked)), slices.Sorted(slices.Values(listed))); diff != "" {
			t.Errorf("listener kind %d (-rules +apitest):\n%s", kind, diff)
		}
	}
}

func TestOnGroup_RejectsANullGroupID(t *testing.T) {
	c := anonymousClient(secured(t))
	if err := indexRows(AllRows(), BrokerListener)[kmsg.ShareFetch].onBrokers.check(c, new(kmsg.ShareFetchRequest)); !errors.Is(err, kerr.InvalidRequest) {
		t.Errorf("got %v", err)
	}
}

func TestReportScreened_LeavesAHangupAlone(t *testing.T) {
	c := &Context{amend: func(kmsg.Response) { t.Error("a response that does not exist was amended") }}
	var path replyPath
	if reply := reportScreened(c, Hangup("a bug"), path); reply.kind != replyHangup {
		t.Errorf("got %+v", reply)
	}
}

func TestScreened_RemovesDeniedEntriesAndReportsThem(t *testing.T) {
	rule := Screened(func(_ *Context, request *kmsg.DeleteGroupsRequest) func(*kmsg.DeleteGroupsResponse) {
		request.Groups = []string{"allowed"}
		return func(response *kmsg.DeleteGroupsResponse) {
			response.Groups = append(response.Groups, kmsg.DeleteGroupsResponseGroup{Group: "denied"})
		}
	}, "DELETE on each group")
	c := anonymousClient(secured(t))
	c.row = new(Row{}.Requiring(rule, rule))
	request, response := &kmsg.DeleteGroupsRequest{Groups: []string{"allowed", "denied"}}, new(kmsg.DeleteGroupsResponse)
	if _, handled := checkAccess(c, inbound{request: request}); handled || !slices.Equal(request.Groups, []string{"allowed"}) {
		t.Fatalf("handled %v, and left %q for the handler", handled, request.Groups)
	}
	var path replyPath
	reportScreened(c, Respond(response), path)
	if len(response.Groups) != 1 || response.Groups[0].Group != "denied" {
		t.Errorf("the response has %+v", response.Groups)
	}
}

func TestRefusedBy_BuildsTheDenial(t *testing.T) {
	rule := OnCluster(acl.Alter).RefusedBy(func(_ kmsg.Request, code int16, _ *string) kmsg.Response {
		return &kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{{ErrorCode: code}}}
	})
	c := anonymousClient(secured(t))
	c.row = new(Row{failed: Failed}.Requiring(rule, rule))
	reply, _ := checkAccess(c, inbound{request: new(kmsg.DeleteGroupsRequest)})
	response, ok := reply.response.(*kmsg.DeleteGroupsResponse)
	if !ok || len(response.Groups) != 1 || response.Groups[0].ErrorCode != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("got %+v", reply.response)
	}
}

func TestAccessDoc_NamesControllersOnlyIfTheyDiffer(t *testing.T) {
	for want, row := range map[string]Row{
		"none": Row{}.Requiring(Public, Public),
		"none. On controllers: ALTER on the cluster": Row{}.Requiring(Public, OnCluster(acl.Alter)),
	} {
		if got := row.AccessDoc(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
