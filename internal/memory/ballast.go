package memory

// BallastBytes is the size of a slice that a busy process keeps alive. Its other live heap is so small that
// Go would collect after every 4 MiB of garbage, which takes a fifth of the CPU. The slice is never
// touched, so it is not resident.
const BallastBytes = 16 << 20
