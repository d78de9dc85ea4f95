// What happens when a host cannot go on, because its disk has failed or its start was refused. Every part ends its calls with
// the cause. The HTTP server keeps running until the host is closed, so that probes can report the failure.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { Clock, Closeable } from '@quorate/core'
import { ActiveCalls, activeCalls, finishesWithin } from '@quorate/core/internal'
import type { Host } from '@quorate/runtime'
import type { HostIdentity } from '../identity/host-identity.ts'
import { nameOf, named } from './close-parts.ts'

/** The first permanent failure of a host. */
export class HostFailure {
  /** Set once the host has failed. */
  error: QuorateError | undefined
  /** What was thrown, which `error` wraps if it has no error code. */
  cause: unknown
  readonly #listeners: ((error: QuorateError) => void)[] = []
  /** Resolves with `error`. Its reactions run once all parts refuse calls. */
  readonly failed: Promise<QuorateError> = new Promise((resolve) => this.#onFailure(resolve))

  /** Fails the host, unless it has failed already. */
  readonly fail = (cause: unknown): void => {
    if (this.error !== undefined) return
    this.cause = cause
    this.error = isQuorateError(cause)
      ? cause
      : new QuorateError('UNAVAILABLE', `the host has failed: ${String(cause)}`, {
          cause,
          retryable: false,
        })
    for (const listener of this.#listeners.splice(0)) listener(this.error)
  }

  /** Fails the host when its storage fails. */
  watchStorage(host: Host): void {
    host.on('replicaFailed', ({ error }) => {
      if (error.details['database'] === 'corrupt') this.fail(error)
      // A store recovers from a full volume by itself.
      if (error.code === 'STORAGE_FAILED' && error.details['database'] !== 'full') this.fail(error)
    })
  }

  /** Makes the host and the owner of `identity` fail together. The calls of `parts` then reject with the cause. */
  link(identity: HostIdentity, parts: () => readonly object[]): void {
    identity.refused.then(this.fail, this.fail)
    this.#onFailure((error) => {
      for (const part of parts()) ActiveCalls.fail(activeCalls(part), error)
      identity.halt(error)
    })
  }

  /** Wraps a part, so that it closes once: with the host, or without delay at a failure. */
  closeEarly(part: Pick<Closeable, 'close'>): Pick<Closeable, 'close'> {
    let closing: Promise<void> | undefined
    const close: Closeable['close'] = (options) => (closing ??= part.close(options))
    // Closing the host returns the same promise, and with it any error.
    this.failed.then(() => close({ signal: AbortSignal.abort() })).catch(() => {})
    return named(nameOf(part), { close })
  }

  /**
   * Limits the wait for a failed host to close, because a part may await a write that never returns.
   *
   * Closing continues in the background, and the directory stays locked meanwhile: a late write must not reach a reopened store.
   */
  limitClose(closing: Promise<void>, clock: Clock, timeoutMs: number): Promise<void> {
    const overdue = this.failed.then(async (cause) => {
      if (await finishesWithin(clock, closing, timeoutMs)) return
      throw new QuorateError(
        'TIMEOUT',
        'the failed host still waits for its disk: end the process',
        { cause },
      )
    })
    return Promise.race([closing, overdue])
  }

  #onFailure(listener: (error: QuorateError) => void): void {
    if (this.error === undefined) this.#listeners.push(listener)
    else listener(this.error)
  }
}
