// A client's network on a simulated clock. Fault model: connections die without closing, dials during an outage never
// end, and each direction of a connection carries a limited number of bytes per millisecond.
import type {
  AbortOptions,
  ClientDialer,
  Clock,
  Connection,
  ConnectionHandlers,
} from '@quorate/core'

export class FaultyLink implements ClientDialer {
  bytesPerMs = Infinity
  /** Whether connections report `receivedBytes`, as in Node. */
  showsProgress = false
  sentFrames = 0
  connectionCount = 0
  openCount = 0
  /** Connections that the client has closed during a long transfer. */
  interrupted = 0
  readonly #dialer: ClientDialer
  readonly #clock: Clock
  #drops = 0
  #downUntilMs = -Infinity

  constructor(dialer: ClientDialer, clock: Clock) {
    this.#dialer = dialer
    this.#clock = clock
  }

  /** Kills all connections. New ones are possible after `outageMs`. */
  drop(outageMs: number): void {
    this.#drops++
    this.#downUntilMs = this.#clock.now() + outageMs
  }

  async dial(
    address: string,
    handlers: ConnectionHandlers,
    options?: AbortOptions,
  ): Promise<Connection> {
    const [clock, drops] = [this.#clock, this.#drops]
    if (clock.now() < this.#downUntilMs)
      await new Promise((_, reject) => options?.signal?.addEventListener('abort', reject))
    const freeAtMs = { up: -Infinity, down: -Infinity }
    const carry = (way: 'up' | 'down', bytes: number, deliver: () => void): void => {
      freeAtMs[way] = Math.max(freeAtMs[way], clock.now()) + 1 + bytes / this.bytesPerMs
      clock.setTimer(freeAtMs[way] - clock.now(), () => {
        if (drops === this.#drops) deliver()
      })
    }
    const connection = await this.#dialer.dial(address, {
      onFrame: (frame) => carry('down', frame.length, () => handlers.onFrame(frame)),
      onClose: (reason) => carry('down', 0, () => handlers.onClose(reason)),
    })
    this.connectionCount++
    this.openCount++
    const progress = (): number | undefined =>
      this.showsProgress ? this.bytesPerMs * Math.min(clock.now(), freeAtMs.down) : undefined
    return {
      get receivedBytes() {
        return progress()
      },
      send: (frame) => {
        this.sentFrames++
        carry('up', frame.length, () => connection.send(frame))
        return 'queued'
      },
      close: () => {
        this.openCount--
        if (Math.max(freeAtMs.up, freeAtMs.down) > clock.now() + 1_000) this.interrupted++
        carry('up', 0, () => connection.close())
      },
    }
  }
}
