// Hosts with fast failover on a manual clock, and what their programs are told about the leadership.
import type { ConsensusCore, ConsensusFactory } from '@quorate/core'
import type { Leadership, WatchLeaderOptions } from '@quorate/runtime'
import { ManualHosts } from '../support/manual-hosts.ts'

/** Longer than the default of `hibernateAfterMs`. */
export const IDLE_MS = 12_000

export interface Watcher {
  readonly values: readonly Leadership[]
  readonly isLeader: boolean
  stop(): void
}

export class WatchedHosts extends ManualHosts {
  /** The hosts whose last event `leadership` had the role `leader`. */
  readonly told: Set<string> = new Set()
  /** The largest size of `told` since the first refusal. */
  mostTold = 0
  readonly #cores = new Map<string, ConsensusCore>()

  constructor(consensus: ConsensusFactory) {
    super(consensus)
    this.reportsGonePeers = true
    this.consensus = {
      ...consensus,
      create: (init) => {
        const core = consensus.create(init)
        if (init.group === 'g') this.#cores.set(init.id, core)
        return core
      },
    }
  }

  /** Whether a host other than a has been told that it leads. */
  get hasSuccessor(): boolean {
    return [...this.told].some((id) => id !== 'a')
  }

  override async start(ids: readonly string[], voters?: readonly string[]): Promise<void> {
    await super.start(ids, voters)
    for (const id of ids) {
      const { replica } = this.counters[id]!
      if (replica.consensus().role === 'leader') this.told.add(id)
      replica.on('leadership', ({ role }) => {
        if (role === 'leader') this.told.add(id)
        else this.told.delete(id)
        if (this.mostTold > 0) this.mostTold = Math.max(this.mostTold, this.told.size)
      })
    }
  }

  override refuse(id: string): void {
    this.mostTold = Math.max(this.mostTold, this.told.size)
    super.refuse(id)
  }

  watch(id: string, options: WatchLeaderOptions = {}): Watcher {
    const stopped = new AbortController()
    const values: Leadership[] = []
    const changes = this.counters[id]!.watchLeader({ ...options, signal: stopped.signal })
    void (async () => {
      for await (const value of changes) values.push(value)
    })()
    return {
      values,
      get isLeader() {
        return values.at(-1)?.isLeader === true
      },
      stop: () => stopped.abort(),
    }
  }

  async msUntil(isDone: () => boolean): Promise<number> {
    const beganMs = this.clock.now()
    await this.until(isDone)
    return this.clock.now() - beganMs
  }

  /** Moves the clock by `ms`, and returns for how much of that time a replica has hibernated. */
  async hibernatingMs(ms: number): Promise<number> {
    let total = 0
    for (let passed = 0; passed < ms; passed += 50) {
      await this.clock.advance(50)
      if ([...this.#cores.values()].some(({ wakeAt }) => wakeAt === Infinity)) total += 50
    }
    return total
  }
}
