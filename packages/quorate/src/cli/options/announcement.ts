// Shows a long command in the status of its cluster. The reports have their own connection, and never fail the command.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientOperation } from '@quorate/cluster'
import { isQuorateError } from '@quorate/core'
import { connected } from './options.ts'
import type { ClientOptions } from './options.ts'
import { reach } from './reach.ts'

/** A short command opens no second connection. */
const FIRST_MS = 5_000
const EVERY_MS = 1_000
const TIMEOUT_MS = 3_000
/** After any other error, such as a missing permission or a host that does not know the request, the reports end. */
const PASSING = new Set(['TIMEOUT', 'UNAVAILABLE', 'NO_QUORUM', 'NOT_LEADER', 'OUTCOME_UNKNOWN'])

export class Announcement implements Disposable {
  readonly #ended = new AbortController()
  #work: ClientOperation

  constructor(options: ClientOptions, kind: ClientOperation['kind'], subject: string) {
    this.#work = { kind, subject, step: 'starting' }
    this.#report(options).catch(() => {})
  }

  update(step: string, progress: number | undefined): void {
    this.#work = { ...this.#work, step, progress: progress && Math.min(1, progress) }
  }

  [Symbol.dispose](): void {
    this.#ended.abort()
  }

  async #report(options: ClientOptions): Promise<void> {
    const { signal } = this.#ended
    await sleep(FIRST_MS, undefined, { signal })
    const { client } = await connected(options, (addresses, dialer) =>
      reach(addresses, dialer, TIMEOUT_MS),
    )
    try {
      for (; ; await sleep(EVERY_MS, undefined, { signal }))
        await client.admin.reportProgress(this.#work, { signal }).catch((error: unknown) => {
          if (!isQuorateError(error) || !PASSING.has(error.code)) throw error
        })
    } finally {
      await client.close()
    }
  }
}
