// The default timeouts of a host's shutdown, which the layers above it share.

/** The default of the host option `drainTimeoutMs`. */
export const DRAIN_TIMEOUT_MS = 1_000

/** The default of the host option `closeTimeoutMs`. */
export const CLOSE_TIMEOUT_MS = 5_000
