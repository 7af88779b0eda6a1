package compress

// lz4DescriptorAt is the position of the frame descriptor, which follows the magic number.
const lz4DescriptorAt = 4

// SetLz4HeaderChecksum writes the standard header checksum into an LZ4 frame. It leaves a frame
// with a truncated header unchanged.
func SetLz4HeaderChecksum(frame []byte) { setLz4HeaderChecksum(frame, lz4DescriptorAt) }

// SetLegacyLz4HeaderChecksum writes the header checksum that consumers of message format v0 expect.
// Unlike the standard one, it also covers the magic number (KIP-57).
func SetLegacyLz4HeaderChecksum(frame []byte) { setLz4HeaderChecksum(frame, 0) }

func setLz4HeaderChecksum(frame []byte, from int) {
	end := lz4DescriptorAt + 2
	if len(frame) > end && frame[lz4DescriptorAt]&lz4HasContentSize != 0 {
		end += 8
	}
	if len(frame) > end {
		frame[end] = byte(xxh32(frame[from:end]) >> 8)
	}
}
