package memory

// A user's claim first waits in that user's queue, until it is within UserLimit or is the user's only one.
// It then joins the pool's queue. A large holder thus waits for its own releases, and keeps nobody else
// waiting. If many users fill the pool, they take turns.

import (
	"container/list"
	"net"
)

// UserOf names the holder of a client's memory. Without a login, only its address tells it from others.
func UserOf(principalName string, remote net.Addr) string {
	if tcp, ok := remote.(*net.TCPAddr); ok && (principalName == "" || principalName == "ANONYMOUS") {
		return tcp.IP.String()
	}
	return "User:" + principalName
}

// For returns the pool through which a user reserves and releases memory of the share.
func (p *Pool) For(user string) *Pool {
	if p == nil {
		return nil
	}
	return &Pool{account: p.account, user: user}
}

// users are the users of one pool.
type users struct {
	byName   map[string]*user // only those with promised bytes
	promised int64            // their sum
}

type user struct {
	promised int64     // held, or claimed in the pool's queue
	claims   list.List // of *Claim, oldest first; empty while promised is 0
}

// get adds the user if necessary. promiseLocked removes it again.
func (us *users) get(name string) *user {
	if us.byName == nil {
		us.byName = map[string]*user{}
	}
	if us.byName[name] == nil {
		us.byName[name] = new(user)
	}
	return us.byName[name]
}

func (us *users) promise(u *user, bytes int64) {
	u.promised += bytes
	us.promised += bytes
}

// waiting returns the length of a user's queue, or that of all queues if the name is empty.
func (us *users) waiting(name string) (claims int) {
	for other, u := range us.byName {
		if name == "" || name == other {
			claims += u.claims.Len()
		}
	}
	return claims
}

// allowsLocked reports whether a user stays within its limit with so many more bytes.
func (p *Pool) allowsLocked(u *user, bytes int64) bool {
	others := max(p.users.promised, p.used.Load()) - u.promised // used includes bytes without a user
	return u.promised+bytes <= UserLimit(p.Limit(), others)
}

// takeForUser does not exempt a user's only reservation from the limit, or many users could leave no room
// for a smaller one.
func (p *Pool) takeForUser(bytes int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.promiseLocked(0)
	u := p.users.get(p.user)
	if u.claims.Len() > 0 || p.used.Load() > 0 && !p.allowsLocked(u, bytes) {
		return false
	}
	taken := p.take(bytes)
	if taken {
		p.users.promise(u, bytes)
	}
	return taken
}

// promiseLocked adds bytes to those of the pool's user, and advances the claims that can advance.
func (p *Pool) promiseLocked(bytes int64) {
	u := p.users.get(p.user)
	p.users.promise(u, bytes)
	for u.claims.Len() > 0 {
		c := u.claims.Front().Value.(*Claim)
		// A user that holds nothing releases nothing, so its claim would never be looked at again.
		if u.promised > 0 && !p.allowsLocked(u, c.bytes) {
			break
		}
		p.users.promise(u, c.bytes)
		c.moveLocked(&p.claims)
	}
	if u.promised == 0 {
		delete(p.users.byName, p.user)
	}
	p.grantLocked()
}
