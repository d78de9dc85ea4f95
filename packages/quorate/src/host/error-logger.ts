// The logger of `openStore` if the caller passes none: a failure in the background must not go unnoticed.
import type { Logger } from '@quorate/core'
import { silentLogger } from '@quorate/core'

/** Prints errors, and warnings with the field `alarm` (quota, disk space, expiry of certificates and tokens), to standard error. */
export function errorLogger(host: string): Logger {
  // Unlike a write to the stream, the console survives a closed pipe.
  const print: Logger['error'] = (fields, message) =>
    console.error('quorate: host %s: %s %O', host, message, fields)
  return {
    ...silentLogger,
    warn(fields, message) {
      if ('alarm' in fields) print(fields, message)
    },
    error: print,
  }
}
