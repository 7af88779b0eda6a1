package sluicetest

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// CPUSeconds returns the user and system time that a process has used, in steps of 10 ms.
func CPUSeconds(t testing.TB, pid int) float64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, stat, _ := strings.Cut(string(text), ") ")
	var userTicks, systemTicks float64
	if _, err := fmt.Sscan(strings.Join(strings.Fields(stat)[11:13], " "), &userTicks, &systemTicks); err != nil {
		t.Fatal(err)
	}
	return (userTicks + systemTicks) / 100
}
