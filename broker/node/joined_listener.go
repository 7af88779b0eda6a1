package node

import (
	"errors"
	"net"
	"strings"
	"sync"
)

// listenAll binds each address of a comma-separated list, and returns them as one listener.
func (n *Node) listenAll(addresses string) (net.Listener, error) {
	var all []net.Listener
	for address := range strings.SplitSeq(addresses, ",") {
		address = strings.TrimSpace(address)
		var l net.Listener
		err := errors.New("the list has an empty address") // which would bind any port on all interfaces
		if address != "" {
			l, err = n.options.Listen(address)
		}
		if err != nil {
			return nil, errors.Join(err, closeListeners(all))
		}
		all = append(all, l)
	}
	if len(all) == 1 {
		return all[0], nil
	}
	joined := &joinedListener{all: all, accepted: make(chan accepted), closed: make(chan struct{})}
	for _, l := range all {
		go joined.relay(l)
	}
	return joined, nil
}

// joinedListener accepts the connections of several listeners. It passes them on unchanged, so a
// server sees the real peer. One goroutine per listener holds at most one connection until Accept
// takes it.
type joinedListener struct {
	all      []net.Listener // at least two; never changed
	accepted chan accepted
	closed   chan struct{} // closed by the first Close
	once     sync.Once
}

type accepted struct {
	conn net.Conn
	err  error
}

func (j *joinedListener) relay(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case j.accepted <- accepted{conn, err}: // the server decides whether to go on after an error
		case <-j.closed:
			if err == nil {
				_ = conn.Close() // nothing was written
			}
			return
		}
	}
}

func (j *joinedListener) Accept() (net.Conn, error) {
	select {
	case a := <-j.accepted:
		return a.conn, a.err
	case <-j.closed:
		return nil, net.ErrClosed
	}
}

func (j *joinedListener) Close() error {
	j.once.Do(func() { close(j.closed) })
	return closeListeners(j.all)
}

// Addr returns the first address.
func (j *joinedListener) Addr() net.Addr { return j.all[0].Addr() }

func closeListeners(all []net.Listener) (err error) {
	for _, l := range all {
		err = errors.Join(err, l.Close())
	}
	return err
}
