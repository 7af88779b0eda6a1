package pipeline

import "github.com/twmb/franz-go/pkg/kmsg"

// awaitSetup keeps clients waiting until a drill has ended and the set-up file is applied, so that not even
// one that ignores readiness can create a topic or write to it first. It runs before the login, because the
// file may create the user; a client's first request is ApiVersions. Other nodes and their logins pass,
// since applying the file needs them. A client that poses as a node only loses this protection.
func awaitSetup(c *Context, _ inbound) (Reply, bool) {
	h := c.pipeline
	if h.SetupDone == nil {
		return Reply{}, false
	}
	select {
	case <-h.SetupDone:
		return Reply{}, false
	default:
	}
	isLogin := c.Key == kmsg.SASLHandshake.Int16() || c.Key == kmsg.SASLAuthenticate.Int16()
	if isLogin || h.Kind == ControllerListener || peerClientID.MatchString(c.ClientID) {
		return Reply{}, false
	}
	select {
	case <-h.SetupDone:
		return Reply{}, false
	case <-h.stopped:
	case <-c.Done():
	}
	return Hangup("the connection ended before the set-up file was applied"), true
}
