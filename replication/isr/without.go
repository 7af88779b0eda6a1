package isr

// "Can this partition do without that replica?" has two answers. Which one counts depends on what the
// replica can still do:
//
//   - One that works, but slowly or for only some peers, leaves if WritableWithout. Otherwise its leaving would
//     turn slow writes into none.
//   - One that cannot write at all leaves if HasSuccessor. Writes have stopped anyway, and another leader can
//     serve the reads and let further replicas catch up.

// WritableWithout reports whether the ISR keeps its minimum without the replicas for which leaves holds.
func WritableWithout[ID ~int32](inSync []ID, minimum int, leaves func(ID) bool) bool {
	remaining := 0
	for _, id := range inSync {
		if !leaves(id) {
			remaining++
		}
	}
	return remaining >= minimum
}

// HasSuccessor reports whether the ISR has a member other than that replica.
func HasSuccessor[ID ~int32](inSync []ID, replica ID) bool {
	return WritableWithout(inSync, 1, func(id ID) bool { return id == replica })
}
