package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"
)

func encodeUTF16(order binary.AppendByteOrder, text string) (encoded []byte) {
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return encoded
}

// Every encoding of a text decodes to the same bytes, however the input is chunked.
func FuzzNewReader(f *testing.F) {
	for _, seed := range []string{"", "a", "tea\r\nk\u00e4se 😀\r\n", "a\rb\r\r\n\r", "\xff\xfe\x00\xd8", strings.Repeat("x", 64<<10-1) + "\r\ny"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = io.Copy(io.Discard, NewReader(strings.NewReader(text))) // must not panic
		if !utf8.ValidString(text) || strings.HasPrefix(text, "\ufeff") || strings.Contains(text, "\x00") || strings.HasSuffix(text, replacement) {
			return
		}
		for name, encoded := range map[string][]byte{
			"UTF-8": []byte(text), "UTF-8 with BOM": []byte("\ufeff" + text),
			"UTF-16LE": encodeUTF16(binary.LittleEndian, text), "UTF-16BE": encodeUTF16(binary.BigEndian, text),
		} {
			got, err := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(encoded))))
			if want := strings.ReplaceAll(text, "\r\n", "\n"); err != nil || string(got) != want {
				t.Errorf("%s: got %.40q, %v; want %.40q", name, got, err, want)
			}
		}
	})
}

func TestReadAll_NamesTheCause(t *testing.T) {
	for content, want := range map[string]string{
		"a\x00=\x00":                    "UTF-16 without a byte order mark",
		"\xff\xfe\x00\x00a\x00\x00\x00": "NUL bytes",
		"123456789":                     "the limit is 8 bytes",
	} {
		if _, err := ReadAll(strings.NewReader(content), 8); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", content, err, want)
		}
	}
}

func TestNewReader_RefusesUTF16WithoutItsMark(t *testing.T) {
	cases := map[string]bool{
		"k\x00v\n": false, "key\x00value\x00\n": false, "\x00\x00\n": false, "a\x00b\x00c\nlonger\x00x\n": false, "k\x00v": false,
		"a long line\x00with\x00two": false, "\x00\x00\x00\x00\x01{1}\n\x00\x00\x00\x00\x01{2}\n": false, "a\nb\n": false, "ab\nc": false,
		"log line 1\n\x00\x00\x00\x00log line 2\n": false, "hi\n\x00\x00\x00\x00\x02{}\n": false, "ab\nc\x00d\x00e\x00": false,
	}
	for _, text := range []string{"ab\nc\n", "a\r\nb", "Michał\r\nBob", "Michał", "茶\n水\n", "\nab\n", "\n茶水茶水", "a\nb\n", "thanks 😊\r\nok\r\n", "city: 上海\ncity: Rome\n"} {
		cases[string(encodeUTF16(binary.LittleEndian, text)[2:])] = true
		cases[string(encodeUTF16(binary.BigEndian, text)[2:])] = true
	}
	for text, refused := range cases {
		got, err := io.ReadAll(NewReader(strings.NewReader(text)))
		if refused && (err == nil || len(got) > 0) || !refused && string(got) != text {
			t.Errorf("%q: got %q and %v", text, got, err)
		}
	}
}

func TestNewReader_RefusesWhatIsNotWholeUTF16(t *testing.T) {
	whole := string(encodeUTF16(binary.LittleEndian, "a\ufffd\nb😀"))
	for content, want := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00": "line 1 contains NUL bytes (UTF-32",
		whole[:len(whole)-1]:            "line 2 ends in the middle",
		whole[:len(whole)-2]:            "line 2 ends in the middle",
		whole:                           "<nil>",
		"\x00a\x00\ufffd":               "<nil>",
		"\ufeffa\x00\ufffd":             "<nil>",
	} {
		if _, err := io.ReadAll(NewReader(strings.NewReader(content))); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", content, err, want)
		}
	}
}

func TestNewReader_DoesNotReadPastALine(t *testing.T) {
	later := strings.NewReader("later")
	n, err := NewReader(io.MultiReader(strings.NewReader("a\n"), later)).Read(make([]byte, 16))
	if n != 2 || err != nil || later.Len() != len("later") {
		t.Errorf("read %d bytes, %v; %d bytes left", n, err, later.Len())
	}
}

func TestReadAll_ReplacesMalformedUTF16(t *testing.T) {
	if got, err := ReadAll(strings.NewReader("\xfe\xff\xd8\x3d\x00a"), 8); string(got) != "\ufffda" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
