// Package audit writes the audit log: one structured line for each administrative change, failed
// login and denial.
//
// Messages are constants. Client-supplied text appears only in field values, truncated and with
// unprintable characters escaped, so it cannot forge a line. Lines ignore the log level, which
// clients can change. Callers must not pass secrets.
//
// A Log is safe for concurrent use. A nil Log discards everything.
package audit

import (
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/internal/auth/acl"
	"sluice/internal/clock"
)

// Actor identifies the source of a request. Empty fields are omitted from the log.
type Actor struct {
	Principal acl.Principal // for a failed login, the claimed identity
	Groups    *acl.Groups
	Host      netip.Addr
	Listener  string
	ClientID  string
	Request   string // the API's name, or the admin port's method and route
}

// Subject returns the part of an actor that ACLs match.
func (a *Actor) Subject() acl.Subject {
	return acl.Subject{Principal: a.Principal, Host: a.Host, Groups: a.Groups}
}

// Log is a node's audit log.
type Log struct {
	core            zapcore.Core
	clock           clock.Clock
	logins, denials limiter
}

// New returns a Log that writes to log's destination under the logger name "audit".
func New(log *zap.Logger, c clock.Clock) *Log {
	l := &Log{core: log.Core(), clock: c}
	l.logins.init(c, func(n int) { l.write(zap.WarnLevel, "failed logins suppressed", Actor{}, zap.Int("count", n)) })
	l.denials.init(c, func(n int) { l.write(zap.WarnLevel, "denials suppressed", Actor{}, zap.Int("count", n)) })
	return l
}

// Close reports any suppressed lines.
func (l *Log) Close() error {
	if l != nil {
		l.logins.endWindow()
		l.denials.endWindow()
	}
	return nil
}

// Change records a completed change to a resource. Changes are never rate-limited.
func (l *Log) Change(by Actor, resource, detail string) {
	if l != nil {
		l.write(zap.InfoLevel, "administrative change", by, text("resource", resource), text("detail", detail))
	}
}

// LoginFailed records a failed authentication.
func (l *Log) LoginFailed(by Actor, mechanism, reason string) {
	// The claimed name is not part of the source, because a client can vary it freely.
	if l != nil && l.logins.admit(acl.Subject{Host: by.Host}, acl.Action{}) {
		l.write(zap.WarnLevel, "login failed", by, text("mechanism", mechanism), text("reason", reason))
	}
}

// Denied records a denial, with the DENY that caused it or the ALLOW that is missing.
func (l *Log) Denied(by Actor, a acl.Action, d acl.Decision) {
	// The groups are not part of the source, because equal ones can have different addresses.
	if l == nil || !l.denials.admit(acl.Subject{Principal: by.Principal, Host: by.Host}, a) {
		return
	}
	missing := ""
	if d.Reason == acl.NoMatch {
		missing = acl.Binding{
			Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: by.Principal.String(),
			Host: acl.Wildcard, Operation: a.Operation, Permission: acl.Allow,
		}.String()
	}
	l.write(zap.WarnLevel, "access denied", by, text("operation", a.Operation.String()),
		text("resource", a.Type.String()+":"+a.Name), text("rule", d.Rule()), text("missing_acl", missing),
		text("groups", strings.Join(by.Groups.Names(), ",")))
}

func (l *Log) write(level zapcore.Level, message string, by Actor, details ...zap.Field) {
	var fields []zap.Field
	if by.Principal.Name != "" {
		fields = append(fields, text("principal", by.Principal.String()))
	}
	if by.Host.IsValid() {
		fields = append(fields, text("host", by.Host.Unmap().String()))
	}
	fields = append(fields, text("listener", by.Listener), text("client_id", by.ClientID), text("request", by.Request))
	entry := zapcore.Entry{Level: level, Time: time.UnixMilli(l.clock.NowMs()), LoggerName: "audit", Message: message}
	_ = l.core.Write(entry, append(fields, details...)) // a failing log has nowhere to report to
}

// maxTextBytes limits a field's value before escaping.
const maxTextBytes = 1024

// text returns a field for untrusted text. Encoders escape ASCII controls, but not Unicode line
// separators, C1 controls or bidirectional overrides.
func text(key, value string) zap.Field {
	if value == "" {
		return zap.Skip()
	}
	if len(value) > maxTextBytes {
		value = value[:maxTextBytes] + "..."
	}
	if !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return !strconv.IsPrint(r) }) {
		value = strconv.Quote(value)
	}
	return zap.String(key, value)
}
