package recordfilter

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

const everyToken = ` {"a":{"b":[1,-0.5e+3,20E1,{},[ ]],"c":null} , "skipped \u00e9\ud83d" : [true,false,{"a":"é\n\"\\ and a long tail"}],"n":-10.25,"\u0061":0,"z":""} `

// checkPrune compares the library's reading of a document with that of the pruned one.
func checkPrune(t *testing.T, document []byte) (accepted bool) {
	p := &projection{}
	p.descend("a").whole = true
	pruned, accepted := prune(nil, document, p)
	d := decoder{budget: &budget{left: 1 << 40}}
	want, valid := d.json(document, p)
	if got, _ := d.json(pruned, p); accepted && (!valid || !reflect.DeepEqual(got, want)) {
		t.Fatalf("%q became %q", document, pruned)
	}
	return accepted
}

func TestPruneAgreesWithTheLibrary(t *testing.T) {
	if !checkPrune(t, []byte(everyToken)) {
		t.Fatal("prune does not accept ordinary JSON")
	}
	random, replacements := rand.New(rand.NewPCG(1, 2)), everyToken+"\x00\x1f\x7f\xa2\xdc\xff"
	for range 20_000 {
		document := []byte(everyToken)
		for range 1 + random.IntN(2) {
			at := random.IntN(len(document))
			document = slices.Replace(document, at, at+random.IntN(2), []byte{replacements[random.IntN(len(replacements))]}[:random.IntN(2)]...)
		}
		checkPrune(t, document)
	}
	for end := range everyToken {
		checkPrune(t, []byte(everyToken[:end]))
	}
}

func FuzzPrune(f *testing.F) {
	f.Add([]byte(everyToken))
	f.Fuzz(func(t *testing.T, document []byte) { checkPrune(t, document) })
}
