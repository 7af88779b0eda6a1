package connect

import "testing"

func TestCheckAddresses(t *testing.T) {
	for address, valid := range map[string]bool{
		"localhost": true, "localhost:9092": true, "::1": true, "[::1]": true, "[::1]:9092": true, "127.0.0.1:1": true, "h:65535": true,
		"localhost:": false, "localhost:abc": false, "h:65536": false, "h:-1": false, "a:b:c": false, "[::1": false, "[::1]:x": false,
	} {
		if err := checkAddresses([]string{"h:1", address}); (err == nil) != valid {
			t.Errorf("%s: %v", address, err)
		}
	}
}
