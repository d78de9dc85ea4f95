// Finds the key-value store at a client port: at `/client` on hosts, and at `/` on a program's own listener.
import { isQuorateError } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'

/** Whether a host runs, but accepts no client at present. */
export function isTurnedAway(error: unknown): boolean {
  if (!isQuorateError(error, 'UNAVAILABLE')) return false
  return error.details['status'] === 503 || isTurnedAway(error.cause)
}

/** Retries `/client` without the path. That is tried second, because hosts log a warning for each request to a wrong path. */
export function withPlainPath(dialer: ClientDialer): ClientDialer {
  return {
    dial: (address, ...rest) =>
      dialer.dial(address, ...rest).catch((error: unknown) => {
        if (!address.endsWith('/client') || !isQuorateError(error, 'UNAVAILABLE')) throw error
        if (isTurnedAway(error)) throw error
        return dialer.dial(address.slice(0, -'client'.length), ...rest).catch((second: unknown) => {
          throw isQuorateError(second, 'UNAVAILABLE') ? error : second
        })
      }),
  }
}

/** Tries `/client` first for an address without a path. */
export function withClientPath(dialer: ClientDialer): ClientDialer {
  const either = withPlainPath(dialer)
  return {
    dial: (address, ...rest) =>
      either.dial(address.replace(/^(wss?:\/\/[^/?]+)\/?$/, '$1/client'), ...rest),
  }
}
