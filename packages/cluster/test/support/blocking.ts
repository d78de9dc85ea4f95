// Slow and endless functions on simulated hosts. A function declares its duration with `spend`, and its host is then paused
// for that long, or until its time limit.
import type { Host } from '@quorate/runtime'
import type { SimCluster } from '@quorate/sim'

const SHORT_MS_MAX = 500

/** One start of a function. */
interface Start {
  readonly label: string
  readonly host: string
  readonly fromMs: number
  readonly untilMs: number
}

export class Blocking {
  readonly starts: Start[] = []
  sim: SimCluster | undefined
  #running: { readonly host: string; readonly limitMs: number } | undefined
  #isStopped = false

  /** The starts that have blocked their host for about an election timeout or longer. */
  long(label?: string): Start[] {
    return this.starts.filter(
      (start) =>
        start.untilMs - start.fromMs > SHORT_MS_MAX && (label ?? start.label) === start.label,
    )
  }

  install({ id, clock }: Host): void {
    const now = clock.now.bind(clock)
    // Unlike a real stop, the exception of `spend` is caught. The host reads its clock next, which then throws too.
    clock.now = () => {
      if (this.#isStopped) throw new Error('stopped')
      return now()
    }
    clock.runWithin = (limitMs, work) => {
      this.#running = { host: id, limitMs }
      try {
        work()
        return !this.#isStopped
      } catch (error) {
        if (this.#isStopped) return false
        throw error
      } finally {
        this.#running = undefined
        this.#isStopped = false
      }
    }
  }

  readonly spend = (label: string, ms: number): void => {
    const [sim, { host, limitMs }] = [this.sim!, this.#running!]
    const forMs = Math.min(ms, limitMs)
    this.starts.push({ label, host, fromMs: sim.nowMs, untilMs: sim.nowMs + forMs })
    sim.plan([{ atMs: 0, kind: 'pause', host, forMs }])
    // The pause begins only after this turn, whose frames must not get out.
    for (const peer of forMs > SHORT_MS_MAX ? 'abc'.replace(host, '') : '') {
      sim.setCut(host, peer, true)
      sim.after(forMs, () => sim.setCut(host, peer, false))
    }
    this.#isStopped = ms > limitMs
    if (this.#isStopped) throw new Error('stopped')
  }
}
