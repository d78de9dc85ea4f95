// Detects hosts that have stopped responding. An overloaded host responds late, but serves other requests meanwhile.
// A frozen host sends nothing, and its connections may stay open for a long time.
import type { NodeId } from '@quorate/core'
import { SHORT_ANSWER_MS } from './slow-line.ts'

/** Longer than the transfer of the largest value on a link of 4 Mbit/s, which is one response. */
export const SILENT_AFTER_MS: number = SHORT_ANSWER_MS
/** Older requests without a response are ignored. */
const FORGET_AFTER_MS = 10_000

/** Unanswered requests of hosts. */
export class Silence {
  /** The time of each host's first request since its last response, on the monotonic clock. */
  readonly #since = new Map<NodeId, number>()
  readonly #own: NodeId | undefined

  /** @param own - the host of this process, which is never frozen while this runs */
  constructor(own: NodeId | undefined) {
    this.#own = own
  }

  /** Records a request that the host can serve at once. */
  asked(host: NodeId, now: number): void {
    if (host === this.#own) return
    const since = this.#since.get(host)
    if (since === undefined || now - since > FORGET_AFTER_MS) this.#since.set(host, now)
  }

  /** Records a response. */
  answered(host: NodeId): void {
    this.#since.delete(host)
  }

  /** Whether a host has sent no response for `forMs` since a request. */
  isSilent(host: NodeId, now: number, forMs: number = SILENT_AFTER_MS): boolean {
    const since = this.#since.get(host)
    return since !== undefined && now - since >= forMs && now - since <= FORGET_AFTER_MS
  }
}
