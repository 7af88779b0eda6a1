package record

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

func TestInput_CSVStoresNothingBeforeItsHeader(t *testing.T) {
	long := "id\n" + strings.Repeat("1\n", holdRows)
	for file, want := range map[string]struct {
		records int
		refused bool
	}{
		"Sales report\nMarch\nid,name\n1,Ann\n":             {0, true},
		"Sales report;;\nMarch;;\nid;name;n\n1;Ann;2\n":     {0, true},
		"Sales report\nMarch\nid\tname\n1\tAnn\n":           {0, true},
		"Account,A1\nFrom,May\n\nday,text,sum\nMon,tea,2\n": {0, true},
		"id,name\n1,Ann\n2,Bob\n":                           {2, false},
		long + "2\n":                                        {holdRows + 1, false},
		long + "2,3\n":                                      {holdRows, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			next, err := inputOptions{csv: true}.open(strings.NewReader(file))
			records := -1
			for ; err == nil; records++ {
				_, err = next()
			}
			if records != want.records || errors.Is(err, io.EOF) == want.refused {
				t.Errorf("%.40q: %d records, and %v", file, records, err)
			}
		})
	}
}

func TestInput_CSVFromASlowPipeIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pipe, writer := io.Pipe()
		next, err := inputOptions{csv: true}.open(pipe)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"value\na\n", "b\n"} {
			go io.WriteString(writer, text)
			if r, err := next(); err != nil || !strings.HasSuffix(text, string(r.Value)+"\n") {
				t.Fatal(r, err)
			}
		}
		writer.Close()
		if _, err := next(); !errors.Is(err, io.EOF) {
			t.Error(err)
		}
	})
}
