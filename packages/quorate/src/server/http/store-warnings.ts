// Warns of HTTP calls to custom stores that have probably not done what their sender meant.
import { isQuorateError } from '@quorate/core'
import type { Logger } from '@quorate/core'

/** Logs a warning once per store, so that clients cannot flood the log. The default logger prints only warnings with an `alarm`. */
export class StoreWarnings {
  readonly #logger: Logger
  readonly #conflicts = new Set<string>()

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** A forwarded header looks like a retry until it comes with another command or other arguments. */
  noteFailure(store: string, name: string, error: unknown): void {
    if (!isQuorateError(error, 'CONFLICT') || !error.message.includes('idempotency key')) return
    if (this.#conflicts.has(store)) return
    this.#conflicts.add(store)
    this.#logger.warn(
      { alarm: 'idempotency-key', store, function: name },
      'a command was refused because its Idempotency-Key header was used for another command. If a service or proxy forwards this header, equal commands are also dropped, with status 200; remove the header, or send a new key with each command',
    )
  }
}
