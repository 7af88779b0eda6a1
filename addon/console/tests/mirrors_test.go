package tests

import (
	"testing"

	"sluice/addon/mirror/mirrors"
	"sluice/broker/assembly/broker"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func TestMirrorActions_RefuseAnotherMirrorOfTheSameName(t *testing.T) {
	t.Parallel()
	withNodes(t, 1, broker.Config{}, func(c consoleWorld) {
		create := func(topics string) {
			c.Must(mirrors.Create(c.Context(), c.Kafka, "m", definition.Source{Seeds: []string{"source:9092"}}, mirror.Spec{Topics: []string{topics}}))
			settle()
		}
		const identityOfA = "0e8d37e1d0f3c679"
		const old = "?name=m&identity=" + identityOfA
		create("a")
		c.expect(0, "GET mirrors", 200, `"identity":"`+identityOfA)
		c.expect(0, "POST mirror/pause"+old, 200)
		c.Must(mirrors.Delete(c.Context(), c.Kafka, "m"))
		create("b")
		for _, request := range []string{"stop" + old + ` {"force":true}`, "rejoin" + old + " {}", "resume" + old + " {}"} {
			c.expect(0, "POST mirror/"+request, 409, "another source or other topics")
		}
	})
}
