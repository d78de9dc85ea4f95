// The logger of `openStore` if the caller passes none: a failure in the background must not go unnoticed.
import type { Logger } from '@quorate/core'
import { silentLogger } from '@quorate/core'

/** Prints errors to standard error, and drops all other levels. */
export function errorLogger(host: string): Logger {
  return {
    ...silentLogger,
    // Unlike a write to the stream, the console survives a closed pipe.
    error: (fields, message) => console.error('quorate: host %s: %s %O', host, message, fields),
  }
}
