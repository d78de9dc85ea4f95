// A seeded schedule that starts tasks during kills, a move, a rolling migration, reshards and a restore, and checks their outcomes.
import type { SetStatus } from '@quorate/cluster'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { assert } from 'vitest'
import type { Driver } from './deployment.ts'
import type { Job, Plan } from './task-releases.ts'

/** One more than a shard has replicas, so that shards can move. */
export const TASK_HOSTS: readonly string[] = ['a', 'b', 'c', 'd']
const STEPS = 8
const PLANS: readonly Plan[] = ['plain', 'flaky', 'declined']

type Jobs = Readonly<Record<string, Job>>

/**
 * Every acknowledged task is stored, and every stored task has had exactly one command, with its own result.
 * Its attempts have changed the job once, and the steps of its caller were applied in call order.
 */
export function checkJobs(jobs: Jobs, acknowledged: readonly string[]): void {
  assert.deepEqual(
    acknowledged.filter((id) => !(id in jobs)),
    [],
    'tasks were lost',
  )
  for (const [id, { plan, idempotencyKey, outcomes, visits, steps }] of Object.entries(jobs)) {
    const expected = `${plan === 'declined' ? 'failed' : 'done'} ${idempotencyKey}`
    assert.deepEqual(outcomes, [expected], `the outcomes of ${id}`)
    assert.equal(visits, 1, `the visits of ${id}`)
    assert.deepEqual(
      steps,
      [...new Set(steps)].sort((a, b) => a - b),
      `the steps of ${id}`,
    )
  }
}

/** A job has the same idempotency keys before and after a restore, and no two tasks share a key. */
function checkKeys(before: Jobs, after: Jobs): void {
  for (const [id, job] of Object.entries(after))
    if (id in before)
      assert.deepEqual(
        { ...job, steps: before[id]!.steps },
        before[id],
        `the restore has changed a key of ${id}`,
      )
  const keys = Object.values({ ...before, ...after }).flatMap((job) => [
    job.idempotencyKey,
    job.followUpKey,
  ])
  assert.equal(new Set(keys).size, keys.length, 'idempotency keys repeat')
}

export class TaskSchedule {
  readonly #driver: Driver
  readonly #random: Random
  readonly #keys: readonly number[]
  /** The tasks that must be stored. A restore replaces the list with that of its backup. */
  #acknowledged: string[] = []
  #ids = 0
  #hasRestoreBegun = false
  /** The key of each job. */
  readonly #keyOf = new Map<string, string>()
  /** Present while the load includes `each`. */
  #scans: Random | undefined

  /** @param mayScan - `false` keeps the timing of a seed that was chosen without `each` */
  constructor(driver: Driver, seed: number, mayScan: boolean = true) {
    this.#driver = driver
    this.#random = createRandom(seed)
    // Every third schedule uses the store with `initial`.
    this.#keys = seed % 3 === 0 ? [0, 0, 0] : [1, 2, 3]
    this.#scans = mayScan && seed % 3 !== 0 ? createRandom(seed).fork('each') : undefined
  }

  /** The outcomes are checked before the restore too, which would otherwise erase a wrong one. */
  async run(mayReshard: boolean = false): Promise<void> {
    await Promise.all(TASK_HOSTS.map((id) => this.#driver.start(id, 1)))
    await this.#begin('a', this.#pick(this.#keys), 500)
    const drained = this.#pick(Object.keys(this.#pick(await this.#sets()).hosts))
    let backup: readonly [unknown, string[]] = ['', []]
    const takeBackup = async (): Promise<void> => {
      await Promise.all(this.#keys.map((key) => this.#begin('a', key, 1_000, 0)))
      const acknowledged = [...this.#acknowledged]
      backup = [await this.#ask('backup'), acknowledged]
    }
    // The store with `initial` cannot be resharded.
    const reshards = mayReshard && !this.#keys.includes(0)
    if (reshards) await this.#underLoad([() => this.#reshard(3)])
    await this.#underLoad([
      ...TASK_HOSTS.map((id) => () => this.#restart(id, 2)),
      () => this.#ask('drain', drained),
      takeBackup,
    ])
    if (reshards) {
      await this.#untilSettled(drained)
      const restart = (): Promise<void> => this.#restart(this.#pick(TASK_HOSTS.slice(1)), 2)
      await this.#underLoad([
        () => this.#reshard(2).then(restart),
        () => this.#untilSettled(drained),
      ])
      await this.#untilSettled(drained)
    }
    const before = await this.#check()
    if (this.#scans !== undefined) assert.deepEqual(await this.#scan('a'), before)
    // The restore removes acknowledged jobs.
    this.#scans = undefined
    await this.#underLoad([
      () => this.#restart(this.#pick(TASK_HOSTS), 2),
      async () => {
        this.#hasRestoreBegun = true
        await this.#ask('restore', backup[0])
        this.#acknowledged = backup[1]
      },
    ])
    assert.isTrue(Object.values(before).some(({ steps }) => steps.length === STEPS))
    checkKeys(before, await this.#check())
    await this.#untilSettled(drained)
    await this.#verify()
  }

  /**
   * A restarted replica that still waits for a snapshot has no digest. A leader on disk writes that snapshot only on request,
   * so it can include the log entry at which the replicas are compared.
   */
  #verify(): Promise<void> {
    return this.#until('the transfers of snapshots', async () => {
      const problems = (await this.#driver.verify('a')).flatMap((store) => store.problems)
      assert.deepEqual(
        problems.filter(({ error }) => error !== 'the replica got this state from another replica'),
        [],
      )
      return problems.length === 0
    })
  }

  /** Runs the faults in a random order. Each meets tasks that are starting, running and ending. */
  async #underLoad(faults: (() => Promise<unknown>)[]): Promise<void> {
    const random = this.#random
    const load: Promise<void>[] = []
    while (faults.length > 0) {
      for (const key of this.#keys) {
        const [host, ms] = [this.#pick(TASK_HOSTS), random.below(this.#pick([30, 300, 2_000]))]
        load.push(this.#driver.sleep(random.below(300)).then(() => this.#begin(host, key, ms)))
      }
      if (this.#scans !== undefined) load.push(this.#scanDuringFault(this.#scans))
      await this.#driver.sleep(random.below(400))
      await faults.splice(random.below(faults.length), 1)[0]!()
    }
    await Promise.all(load)
  }

  async #scanDuringFault(random: Random): Promise<void> {
    for (let count = 0; count < 4; count++) {
      await this.#driver.sleep(random.below(500))
      await this.#scan(TASK_HOSTS[random.below(TASK_HOSTS.length)]!).catch((error: unknown) => {
        if ((error as { code?: string }).code !== 'KILLED') throw error
      })
    }
  }

  /** `each` returns every key once and in order, and every acknowledged job under its own key. */
  async #scan(host: string): Promise<Jobs> {
    const acknowledged = [...this.#acknowledged]
    const entries = (await this.#driver.call(host, 0, 'each', [])) as [string, Jobs][]
    const keys = entries.map(([key]) => key)
    assert.deepEqual(keys, [...new Set(keys)].sort(), 'the keys of each')
    for (const [key, jobs] of entries)
      for (const id of Object.keys(jobs)) assert.equal(key, this.#keyOf.get(id), `the key of ${id}`)
    const all = Object.assign({}, ...entries.map(([, jobs]) => jobs)) as Jobs
    assert.includeMembers(Object.keys(all), acknowledged, 'each has missed jobs')
    return all
  }

  #untilSettled(drained: string): Promise<void> {
    const isSettled = ({ hosts, store, reshard }: SetStatus): boolean =>
      !hosts[drained] && !reshard && store!.shards.every(({ version = 2 }) => version === 2)
    return this.#until('the move, the reshard and the migration', async () =>
      (await this.#sets()).every(isSettled),
    )
  }

  /** A reshard is refused while the last records are migrated, or a restarted host is not connected. */
  #reshard(shards: number): Promise<void> {
    return this.#until('the refusals of the reshard', () =>
      this.#ask('reshard', shards).then(
        () => true,
        () => false,
      ),
    )
  }

  async #restart(id: string, version: number): Promise<void> {
    await this.#driver.kill(id)
    await this.#driver.sleep(this.#random.below(800))
    await this.#driver.start(id, version)
  }

  /** Starts a job, and makes its steps without waiting for any response. */
  async #begin(host: string, key: number, ms: number, steps: number = STEPS): Promise<void> {
    const [id, acknowledged] = [`job-${this.#ids++}`, this.#acknowledged]
    this.#keyOf.set(id, `key-${key}`)
    const errors: Error[] = []
    const note = (error: Error): number => errors.push(error)
    const call = (name: string, ...args: unknown[]) =>
      this.#driver.call(host, key, name, [id, ...args])
    const calls: Promise<unknown>[] = [
      call('begin', this.#pick(PLANS), ms).then(() => acknowledged.push(id), note),
    ]
    // A restarted host is another client.
    for (let step = 0; step < steps && errors.length === 0; step++) {
      calls.push(call('step', step).catch(note))
      await this.#driver.sleep(this.#random.below(150))
    }
    await Promise.all(calls)
    // A restore closes the store. It also ends sessions, so the outcome of a call may be unknown.
    const expected = ['KILLED', 'OUTCOME_UNKNOWN']
    const isExpected = (error: Error & { code?: string }): boolean =>
      expected.includes(error.code!) ||
      (this.#hasRestoreBegun && error.message.startsWith('a restore has closed'))
    assert.deepEqual(
      errors.filter((error) => !isExpected(error)),
      [],
    )
  }

  /** Waits until no task is stored, because one that remained could still deliver a second outcome. */
  async #check(): Promise<Jobs> {
    let jobs: Jobs = {}
    await this.#until('the tasks', async () => {
      const counts = (await this.#sets()).flatMap(({ store }) => Object.values(store!.tasks ?? {}))
      if (counts.some(({ pending }) => pending > 0)) return false
      const parts = await Promise.all(
        this.#keys.map((key) => this.#driver.call('a', key, 'jobs', [])),
      )
      jobs = Object.assign({}, ...parts) as Jobs
      return Object.values(jobs).every(({ followUpKey }) => followUpKey !== undefined)
    })
    assert.isAbove(this.#acknowledged.length, this.#keys.length)
    checkJobs(jobs, this.#acknowledged)
    return jobs
  }

  async #until(what: string, isOver: () => Promise<boolean>): Promise<void> {
    for (let waits = 0; !(await isOver()); waits++) {
      assert.isBelow(waits, 40, `${what} did not end`)
      await this.#driver.sleep(1_500)
    }
  }

  #sets(): Promise<readonly SetStatus[]> {
    return this.#ask('sets') as Promise<SetStatus[]>
  }

  #ask(name: string, ...args: unknown[]): Promise<unknown> {
    return this.#driver.call('a', 0, name, args)
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)]!
  }
}
