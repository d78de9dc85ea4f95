// Moves requests that any host can take away from a silent host. A slow response proves nothing, so the client pings:
// it leaves a host that does not respond to a ping, and only while another host does.
import type { Clock, Timer } from '@quorate/core'

export const PROBE_EVERY_MS = 250

/** What probing needs of a connection. */
export interface Probed {
  /** Whether a request that another host could take is pending. A `held` one may still take long, and is late once a ping is too. */
  movable(): 'none' | 'pending' | 'held' | 'late'
  /** Pings the host, unless it has just sent data or a ping is pending. */
  probe(): void
  /** Fails the requests that another host could take, so that their callers retry. */
  releaseMovable(): void
  /** `unknown` while a ping is pending. */
  readonly verdict: 'responds' | 'unknown' | 'silent'
}

interface Context {
  readonly clock: Clock
  open(): readonly Probed[]
  /** Connects to the other hosts. */
  dialOthers(): void
}

export class HostProbes {
  readonly #context: Context
  #timer: Timer | undefined

  constructor(context: Context) {
    this.#context = context
  }

  /** A request was sent. */
  watch(): void {
    this.#timer ??= this.#context.clock.setTimer(PROBE_EVERY_MS, this.#check)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  readonly #check = (): void => {
    this.#timer = undefined
    const open = this.#context.open()
    const states = open.map((one) => one.movable())
    if (states.some((state) => state !== 'none')) this.watch()
    if (!states.includes('late')) {
      for (const [at, one] of open.entries()) if (states[at] === 'held') one.probe()
      return
    }
    const hasAlternative = open.some(({ verdict }) => verdict === 'responds')
    const isDoubtful = open.some((one, at) => states[at] === 'late' && one.verdict !== 'responds')
    // All hosts: if the request waits for a frozen leader, its retry must not choose that host as its gateway.
    for (const one of open) one.probe()
    if (isDoubtful) this.#context.dialOthers()
    if (hasAlternative) for (const one of open) if (one.verdict === 'silent') one.releaseMovable()
  }
}
