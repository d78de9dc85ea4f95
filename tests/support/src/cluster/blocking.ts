// Slow and endless functions on simulated hosts. A function declares its duration with `spend`, and its host is then paused
// for that long, or until its time limit. Meanwhile its peers get the notices of a watchdog.
import type { Clock, WorkNotice } from '../../../../packages/core/src/index.ts'
import type { Host } from '../../../../packages/runtime/src/index.ts'
import type { SimCluster } from '../../../../packages/sim/src/index.ts'
import { noticesOf } from '../../../../packages/runtime/src/internal.ts'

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
  #running: { readonly host: string; readonly limitMs: number; readonly label: string } | undefined
  readonly #hosts = new Map<string, Clock>()
  /** A paused host's clock jumps only after the turn, but must show the time that a function has spent. */
  readonly #notBefore = new Map<Clock, number>()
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
      return Math.max(now(), this.#notBefore.get(clock) ?? -Infinity)
    }
    this.#hosts.set(id, clock)
    clock.watch = (work) => {
      work.run((label, limitMs = work.limitMs) => {
        if (!this.#isStopped) this.#running = { host: id, limitMs, label }
      })
      const hasFinished = !this.#isStopped
      this.#isStopped = false
      work.end(hasFinished)
    }
  }

  #announce(host: string, notice: WorkNotice): void {
    const [sim, clock] = [this.sim!, this.#hosts.get(host)]
    sim.after(notice.ms, () => {
      if (this.#hosts.get(host) !== clock || !sim.isOn(host)) return
      for (const [peer, theirs] of this.#hosts)
        if (peer !== host) noticesOf(theirs).onNotice?.(host, JSON.stringify(notice))
    })
  }

  readonly spend = (label: string, ms: number): void => {
    const [sim, { host, limitMs, label: run }] = [this.sim!, this.#running!]
    const forMs = Math.min(ms, limitMs)
    this.starts.push({ label, host, fromMs: sim.nowMs, untilMs: sim.nowMs + forMs })
    sim.plan([{ atMs: 0, kind: 'pause', host, forMs }])
    // The pause begins only after this turn, whose frames must not get out.
    for (const peer of forMs > SHORT_MS_MAX ? 'abc'.replace(host, '') : '') {
      sim.setCut(host, peer, true)
      sim.after(forMs, () => sim.setCut(host, peer, false))
    }
    const clock = this.#hosts.get(host)!
    this.#notBefore.set(clock, clock.now() + forMs)
    for (let atMs = 200; atMs < forMs; atMs += 300)
      this.#announce(host, { label: run, ms: atMs, state: 'running' })
    if (forMs > 200)
      this.#announce(host, { label: run, ms: forMs, state: ms > limitMs ? 'stopped' : 'returned' })
    this.#isStopped = ms > limitMs
    if (this.#isStopped) throw new Error('stopped')
  }
}
