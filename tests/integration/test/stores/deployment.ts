// A seeded deployment of three releases under load and kills, with a rollback, on simulated hosts or on processes.
import type { Verification } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { assert } from 'vitest'
import { SHARDS } from './releases.ts'
import type { Award, Dump } from './releases.ts'

export const HOSTS: readonly string[] = ['a', 'b', 'c']

const VERIFY_ATTEMPTS = 10

/** The hosts that a deployment runs on. */
export interface Driver {
  /** The longest pause between two calls of one caller. Default 200. */
  readonly pauseMsMax?: number
  start(id: string, version: number): Promise<void>
  kill(id: string): Promise<void>
  /** Rejects with the code `KILLED` if the host is down or goes down. */
  call(id: string, shard: number, name: string, args: readonly unknown[]): Promise<unknown>
  verify(id: string): Promise<readonly Verification[]>
  sleep(ms: number): Promise<void>
}

interface Call {
  readonly id: string
  readonly shard: number
  readonly outcome: Award | 'refused' | 'unknown'
}

export class Deployment {
  readonly #driver: Driver
  readonly #random: Random
  readonly #versions = new Map(HOSTS.map((id) => [id, 1]))
  readonly #calls: Call[] = []
  readonly #failures: unknown[] = []
  #ids = 0
  #isLoading = true

  constructor(driver: Driver, seed: number) {
    this.#driver = driver
    this.#random = createRandom(seed)
  }

  /** @param faults - further faults, which must end before the state is checked */
  async run(faults?: Promise<unknown>): Promise<void> {
    await Promise.all(HOSTS.map((id) => this.#driver.start(id, 1)))
    for (let shard = 0; shard < SHARDS; shard++) await this.#call('a', shard, 'award', 1)
    const load = Array.from({ length: 6 }, (_, n) => this.#load(this.#random.fork(`load/${n}`)))
    try {
      for (const version of [2, 3]) await this.#rollOut(version)
      await faults
    } finally {
      this.#isLoading = false
      await Promise.all(load)
    }
    // Timers fire in order, so all earlier ones are done once these are settled.
    for (let shard = 0; shard < SHARDS; shard++) await this.#call('a', shard, 'award', 501)
    assert.deepEqual(this.#failures, [])
    for (let shard = 0; shard < SHARDS; shard++) await this.#check(shard)
    assert.deepEqual(await this.#verify(), [
      { name: 'store-awards', checked: SHARDS, problems: [] },
    ])
  }

  /** The host that has restarted last may not be connected yet, which leaves its replicas unknown. */
  async #verify(): Promise<readonly Verification[]> {
    for (let attempt = 1; ; attempt++) {
      const verifications = await this.#driver.verify('a')
      const results = new Set(
        verifications.flatMap(({ problems }) => problems.map(({ result }) => result)),
      )
      if ([...results].join() !== 'unknown' || attempt === VERIFY_ATTEMPTS) return verifications
      await this.#driver.sleep(1_000)
    }
  }

  async #rollOut(version: number): Promise<void> {
    const random = this.#random
    const anyHost = (): string => HOSTS[random.below(HOSTS.length)]!
    const canary = anyHost()
    await this.#restart(canary, version)
    await this.#restart(canary, version - 1)
    for (const left = [...HOSTS]; left.length > 0;) {
      await this.#restart(left.splice(random.below(left.length), 1)[0]!, version)
      if (random.below(2) === 0) await this.#restart(anyHost())
    }
  }

  /** The next kill comes up to 1.5 s later, and often during a migration. */
  async #restart(id: string, version = this.#versions.get(id)!): Promise<void> {
    const random = this.#random
    await this.#driver.kill(id)
    this.#versions.set(id, version)
    await this.#driver.sleep(random.below(800))
    await this.#driver.start(id, version)
    await this.#driver.sleep(random.below(random.below(2) === 0 ? 100 : 1_500))
  }

  async #load(random: Random): Promise<void> {
    while (this.#isLoading) {
      const host = HOSTS[random.below(HOSTS.length)]!
      const name = this.#versions.get(host)! > 1 && random.below(3) === 0 ? 'bonus' : 'award'
      await this.#call(host, random.below(SHARDS), name, random.below(1_000))
      await this.#driver.sleep(random.below(this.#driver.pauseMsMax ?? 200))
    }
  }

  /** The store must serve throughout: only its own refusals and the death of the caller may fail a call. */
  async #call(host: string, shard: number, name: string, points: number): Promise<void> {
    const id = `award-${this.#ids++}`
    const outcome = await this.#driver.call(host, shard, name, [id, points]).then(
      (award) => award as Award,
      (error: { code?: string; message: string }) => {
        if (error.message === 'refused' || error.message.startsWith('"bonus" is not'))
          return 'refused'
        if (error.code !== 'KILLED') this.#failures.push(error)
        return 'unknown'
      },
    )
    this.#calls.push({ id, shard, outcome })
  }

  async #check(shard: number): Promise<void> {
    const read = async (): Promise<Dump> =>
      (await this.#driver.call('b', shard, 'dump', [])) as Dump
    let dump = await read()
    for (
      let waits = 0;
      waits < 100 && Object.keys(dump.settled).length < dump.order.length;
      waits++
    )
      dump = await this.#driver.sleep(300).then(read)
    const { awards, order, settled, versions } = dump
    const known = this.#calls.filter((call) => call.shard === shard && call.outcome !== 'unknown')
    assert.isAbove(known.length, 1)
    assert.deepEqual(
      known.map(({ id }) => awards[id] ?? 'refused'),
      known.map(({ outcome }) => outcome),
    )
    assert.deepEqual(
      order.map((id) => awards[id]?.[0]),
      [...order.keys()],
    )
    assert.deepEqual(settled, Object.fromEntries(order.map((id) => [id, 1])))
    assert.deepEqual(versions, [1, 2, 3])
  }
}

/** The seeds of a sweep, whose size the environment variable `name` can set. */
export function seedsOf(name: string, count: number): readonly number[] {
  const first = Number(process.env['SOAK_SEED'] ?? 1)
  return Array.from({ length: Number(process.env[name] ?? count) }, (_, at) => (first + at) >>> 0)
}
