// Validates the key or prefix of an admin request, both on a client and on a host.
import { QuorateError } from '@quorate/core'
import { KEY_BYTES_MAX, isCallKey } from '@quorate/runtime/internal'

export function checkedKey(key: unknown): string {
  if (isCallKey(key)) return key
  const message = `a key or prefix must be a string of at most ${KEY_BYTES_MAX} bytes`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
