// Decides when a client suspects its connection (ADR 98). Any frame counts as a heartbeat, so a busy connection, or one
// with a stream, needs no pings.
import type { Clock, Timer } from '@quorate/core'

const TICK_MS = 1_000
const PING_AFTER_MS = 8_000
/** The timeout of each codec's ping. */
export const PING_TIMEOUT_MS = 3_000
/** The usual silence limit. It leaves 4 of the promised 15 seconds to connect and to subscribe again. */
export const SUSPECT_AFTER_MS: number = PING_AFTER_MS + PING_TIMEOUT_MS
/** Long enough for callers to have resent their requests, so that a ping queues behind them. */
const PROBE_AFTER_MS = 3_000
const QUICK_PING_MS = 2_000
/** More than the transport's own pings, which also arrive while only the sending direction is dead. */
export const PROGRESS_BYTES_MIN = 256

interface HeartbeatContext {
  readonly clock: Clock
  /** Sends a ping, and calls back after its response or its timeout. */
  ping(onEnd: () => void): void
  /** Counts parts of frames too, or stays 0 if the transport cannot. */
  receivedBytes(): number
  /** Called every second. */
  onTick(): void
  /** `isSuspect` has changed. */
  onChange(): void
}

/**
 * Measures the silence of one connection.
 *
 * A connection that replaces a suspect one starts with a higher limit. If the silence came from a large frame on a slow
 * link, the retry is just as slow, and replacing each connection in turn would never let it finish. A quick ping proves
 * that no such frame is in transit, and restores the usual limit.
 */
export class Heartbeat {
  /** The time without data. Ticks count it, so a pause of this process does not add to it. */
  quietMs = 0
  /** The silence after which the connection is suspect. */
  limitMs: number
  isSuspect = false
  readonly #context: HeartbeatContext
  #timer: Timer
  #receivedBytes: number
  /** A connection loses nothing, so one ping is enough until the next frame arrives. */
  #hasPinged = false
  #withoutPingMs = 0

  constructor(context: HeartbeatContext, limitMs: number) {
    this.#context = context
    this.limitMs = limitMs
    this.#timer = context.clock.setTimer(TICK_MS, this.#tick)
    this.#receivedBytes = context.receivedBytes()
  }

  /** Whether data has arrived since the tick before the last. */
  get isReceiving(): boolean {
    return this.quietMs <= TICK_MS
  }

  onFrame(): void {
    this.#hasPinged = false
    this.#onData()
  }

  /** Suspects the connection before the limit, unless the link may be slow. */
  suspectEarly(): void {
    if (this.limitMs === SUSPECT_AFTER_MS) this.#setSuspect(true)
  }

  stop(): void {
    this.#timer.cancel()
  }

  #onData(): void {
    this.quietMs = 0
    this.#setSuspect(false)
  }

  readonly #tick = (): void => {
    this.#timer = this.#context.clock.setTimer(TICK_MS, this.#tick)
    const before = this.#receivedBytes
    this.#receivedBytes = this.#context.receivedBytes()
    if (this.#receivedBytes - before >= PROGRESS_BYTES_MIN) this.#onData()
    this.quietMs += TICK_MS
    if (!this.#hasPinged) {
      this.#withoutPingMs += TICK_MS
      const needsProbe = this.limitMs > SUSPECT_AFTER_MS && this.#withoutPingMs >= PROBE_AFTER_MS
      if (needsProbe || this.quietMs >= PING_AFTER_MS) this.#ping()
    }
    if (this.quietMs >= this.limitMs) this.#setSuspect(true)
    this.#context.onTick()
  }

  #ping(): void {
    const { clock, ping } = this.#context
    const sentMs = clock.now()
    this.#hasPinged = true
    this.#withoutPingMs = 0
    ping(() => {
      if (!this.#hasPinged && clock.now() - sentMs < QUICK_PING_MS) this.limitMs = SUSPECT_AFTER_MS
    })
  }

  #setSuspect(isSuspect: boolean): void {
    if (this.isSuspect === isSuspect) return
    this.isSuspect = isSuspect
    this.#context.onChange()
  }
}
