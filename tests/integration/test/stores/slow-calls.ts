// Slow and endless commands, timers and queries as faults of a simulated deployment.
import type { Random } from '@quorate/core'
import type { Blocking } from '@quorate/test-support/cluster/blocking'
import { assert } from 'vitest'
import { HOSTS } from './deployment.ts'
import type { Driver } from './deployment.ts'
import { SHARDS } from './releases.ts'
import type { Dump } from './releases.ts'

/** A command, a command that sets a timer, and a query. */
const NAMES = ['work', 'planWork', 'scan']
const DOWN_MS_MAX = 2_000
/** A transfer of leadership that is under way can carry a call to the next host before the first notice, which leaves after this time. */
const FIRST_NOTICE_MS = 200

export class SlowCalls {
  readonly kills: { readonly host: string; readonly atMs: number }[] = []
  readonly #driver: Driver
  readonly #blocking: Blocking

  constructor(driver: Driver, blocking: Blocking) {
    this.#driver = driver
    this.#blocking = blocking
  }

  /** Makes one call at a random time. Resolves with a check for the end of the deployment. */
  async call(label: string, isEndless: boolean, random: Random): Promise<() => Promise<void>> {
    await this.#driver.sleep(2_000 + random.below(12_000))
    const [host, name] = [HOSTS[random.below(3)]!, NAMES[random.below(3)]!]
    const shard = random.below(SHARDS)
    const outcome = await this.#driver
      .call(host, shard, name, [label, isEndless ? 1e9 : 1_500])
      .then(
        () => 'done',
        (error: Error & { code?: string }) => (error.code === 'KILLED' ? 'unknown' : error.message),
      )
    return async () => {
      const { worked } = (await this.#driver.call('a', shard, 'dump', [])) as Dump
      const [effects, runs] = [
        worked.filter((id) => id === label).length,
        this.#blocking.long(label),
      ]
      const starts = this.#blocking.starts.filter((start) => start.label === label)
      // An upper bound: a kill interrupts a run until its result is logged, which the test cannot see.
      const lostHosts = (from: typeof starts): number =>
        this.kills.filter((kill) =>
          from.some((start) => kill.host === start.host && kill.atMs >= start.fromMs),
        ).length
      const mayFail = lostHosts(starts) > (name === 'scan' ? 0 : 1)
      const facts = JSON.stringify({ name, outcome, effects, starts, kills: this.kills })
      // Notices are kept in memory, so each further run needs a host that was down since the last. A slow query may be retried.
      if (name !== 'scan' || isEndless)
        for (const [at, { fromMs }] of runs.slice(1).entries()) {
          if (fromMs - runs[at]!.fromMs < FIRST_NOTICE_MS) continue
          const sinceMs = runs[at]!.fromMs - DOWN_MS_MAX
          assert.isTrue(
            this.kills.some(({ atMs }) => atMs >= sinceMs && atMs <= fromMs),
            facts,
          )
        }
      assert.isAtMost(effects, isEndless || !['done', 'unknown'].includes(outcome) ? 0 : 1, facts)
      if (outcome === 'unknown' || (mayFail && outcome.includes('its host failed'))) return
      assert.match(
        outcome,
        isEndless && name !== 'planWork' ? /did not finish within 2000/ : /^done$/,
        facts,
      )
      if (!isEndless && (name === 'work' || (name === 'planWork' && !mayFail)))
        assert.equal(effects, 1, facts)
    }
  }
}
