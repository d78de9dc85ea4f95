// Decides whether a host's writes are much slower than those of its peers. Only a host with slow writes asks, so a healthy
// cluster sends nothing. If all are slow, none is, and leadership stays where it is.
import { ByteReader, ByteWriter } from '@quorate/core'
import type { NodeId } from '@quorate/core'
import type { Calls } from '../rpc/calls.ts'

/** The service that reports a host's write latency. */
export const LATENCY_SERVICE = 'quorate-latency'

/** A host becomes slow above this latency and this multiple of its peers', and recovers below half of either. */
const SLOW = { ms: 30, factor: 4 }
/** The consecutive rounds after which the verdict changes. */
const ROUNDS = { untilSlow: 3, untilRecovered: 15 }
/** A busy event loop delays completions by a few turns. That load comes with leading, and would follow the leadership. */
const LOOP_ALLOWANCE = { turns: 4, msMax: 150 }
const RECENT_ROUNDS = 3
const ASK_MS = 800

export class SlowDisk {
  /** Why the disk counts as slow; `undefined` if it does not. */
  reason: string | undefined
  readonly #calls: Pick<Calls, 'call'>
  readonly #peers: () => readonly NodeId[]
  #recent: { readonly latencyMs: number; readonly loopDelayMs: number }[] = []
  /** The consecutive rounds that contradict the verdict. */
  #contradictions = 0

  constructor(calls: Pick<Calls, 'call'>, peers: () => readonly NodeId[]) {
    this.#calls = calls
    this.#peers = peers
  }

  /** Whether the next round needs a write to time. */
  get isInDoubt(): boolean {
    return this.reason !== undefined || this.#contradictions > 0
  }

  /** Responds with the worst recent latency, so that the host that notices a common slowdown first does not blame itself. */
  answer(pendingMs: number): Uint8Array {
    const writer = new ByteWriter(8)
    writer.varint(Math.ceil(Math.max(pendingMs, ...this.#recent.map(({ latencyMs }) => latencyMs))))
    return writer.view()
  }

  /** Adds a round. `latencyMs` is `undefined` if nothing was written. */
  async judge(latencyMs: number | undefined, loopDelayMs: number): Promise<void> {
    if (latencyMs !== undefined)
      this.#recent = [...this.#recent, { latencyMs, loopDelayMs }].slice(-RECENT_ROUNDS)
    const wasSlow = this.reason !== undefined
    const found = await this.#compare(latencyMs ?? 0, wasSlow ? 0.5 : 1)
    this.#contradictions = (found !== undefined) === wasSlow ? 0 : this.#contradictions + 1
    if (
      this.#contradictions > 0 &&
      this.#contradictions < (wasSlow ? ROUNDS.untilRecovered : ROUNDS.untilSlow)
    )
      return
    this.reason = found
    this.#contradictions = 0
  }

  async #compare(latencyMs: number, scale: number): Promise<string | undefined> {
    const delayMs = Math.max(0, ...this.#recent.map(({ loopDelayMs }) => loopDelayMs))
    const ownMs = latencyMs - Math.min(LOOP_ALLOWANCE.turns * delayMs, LOOP_ALLOWANCE.msMax)
    if (ownMs < scale * SLOW.ms) return undefined
    const answers = await Promise.all(this.#peers().map((peer) => this.#ask(peer)))
    const others = answers.filter((ms) => ms !== undefined).sort((a, b) => a - b)
    // The upper median: with two slow hosts of three, every quorum waits for one of them anyway.
    const othersMs = others[others.length >> 1]
    if (othersMs === undefined || ownMs < scale * SLOW.factor * othersMs) return undefined
    return `disk writes take ${Math.round(latencyMs)} ms, and ${othersMs} ms on its peers`
  }

  #ask(peer: NodeId): Promise<number | undefined> {
    return this.#calls
      .call(peer, LATENCY_SERVICE, new Uint8Array(0), { timeoutMs: ASK_MS })
      .then((answer) => new ByteReader(answer).varint())
      .catch(() => undefined)
  }
}
