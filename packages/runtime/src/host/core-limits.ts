// A host's limits are about its callers' commands and its frames. A core counts payloads of entries, which are
// larger than the former and smaller than their share of the latter.
import type { Limits } from '@quorate/core'

/** Version, origin and the longest sequence number. */
const ENVELOPE_BYTES_MAX = 17

/** The limits for the cores of a host. */
export function coreLimitsOf(limits: Limits): Limits {
  return {
    ...limits,
    commandBytesMax: limits.commandBytesMax + ENVELOPE_BYTES_MAX,
    // Each entry adds its kind and length, and a message that exceeds a frame is dropped each time.
    messageBytesMax: Math.min(limits.messageBytesMax, Math.floor(limits.frameBytesMax / 2)),
  }
}
