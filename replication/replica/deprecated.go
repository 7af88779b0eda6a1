package replica

import (
	"sluice/internal/base/rate"
)

// Throttle is a byte rate limit that throttled replicas share.
type Throttle = rate.Throttle

// Unlimited is the rate of a throttle that is not set.
const Unlimited = rate.Unlimited
