// Tasks on simulated hosts: outcomes, retries, signals, leases, backlogs and hosts without the implementation.
import { sleep } from '@quorate/core/internal'
import { describe, expect, test } from 'vitest'
import { ApplicationError, defineStore, hostStore, withTasks } from '../../src/index.ts'
import type { Cluster, TaskContext } from '../../src/index.ts'
import { gatewayOf } from '../../src/internal.ts'
import { checkedCommands } from '../../src/store/remote/untrusted.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const BACKLOG = 2_000
const tally = defineStore({
  name: 'tally',
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})

function fixture(form: string, implementing: Set<string> = new Set('abcdef')) {
  const jobs = defineStore({
    name: 'jobs',
    shards: 1,
    ...({ [form]: { seen: [] } } as unknown as { initial: { seen: unknown[] } }),
    commands: {
      run(_, name: string, args: unknown[] = [], options: object = {}) {
        return this.task(name, args, { done: 'done', failed: 'failed', ...options })
      },
      runUnread(_, name: string) {
        this.task(name, [])
      },
      flood(_, count: number) {
        for (let at = 0; at < count; at++) this.task('wait', [100])
      },
      remind() {
        this.schedule('reminder', 0, 'done', 'timer')
      },
      stop(_, id: string) {
        return this.cancel(id)
      },
      leave() {
        this.task('wait', [100], { done: 'ignore' })
        ;(this as unknown as { delete(): void }).delete()
      },
      done: (state, ...args: unknown[]) => state.seen.push(args),
      failed: (state, { code, message }: { code?: string; message: string }) =>
        state.seen.push(code ?? message),
      ignore() {},
      broken(state) {
        throw new Error(`broken ${state.seen.push('undone')}`)
      },
    },
    queries: { seen: (state) => state.seen },
  })
  const runs: (TaskContext & { host: string; atMs: number })[] = []
  const waiting = { now: 0, most: 0 }
  const open = (cluster: Cluster) => {
    const { id: host, clock } = cluster.host
    const note = (context: TaskContext) => runs.push({ ...context, host, atMs: clock.now() })
    const implemented = withTasks(
      jobs,
      {
        async wait(ms: number) {
          note(this)
          waiting.most = Math.max(waiting.most, ++waiting.now)
          await sleep(clock, ms, this.signal)
          waiting.now--
          return this.attempt
        },
        flaky(failures: number) {
          note(this)
          if (this.attempt <= failures) throw new Error(`attempt ${this.attempt}`)
          return this.key
        },
        decline: () => Promise.reject(new ApplicationError('no', { code: 'DECLINED' })),
        money: () => 1n,
        row: () => ({ at: new Date(0), response: new Response(), ratio: NaN }),
        large: () => 'x'.repeat(cluster.host.limits.commandBytesMax),
        hang: () => new Promise(() => {}),
        count() {
          return this.use(tally).shard(0).add()
        },
      },
      { concurrency: 50 },
    )
    hostStore(cluster, tally)
    return hostStore(cluster, implementing.has(host) ? implemented : jobs)
  }
  type Hosts = World<ReturnType<typeof open>>
  const helpers = ({ on, eventually }: Hosts) => ({
    runs,
    waiting,
    job: on('a').part.key('k'),
    sees: (seen: unknown[], id = 'a') =>
      eventually(async () => expect(await on(id).part.key('k').seen()).toEqual(seen)),
    started: (count: number) => eventually(() => expect(runs).toHaveLength(count)),
    rows: async () => (await gatewayOf(on('a').part).timers.list({ limit: 9 }, 5_000)).rows,
  })
  return (scenario: (world: Hosts & ReturnType<typeof helpers>) => Promise<void>) =>
    simulated(open, (world) => scenario({ ...world, ...helpers(world) }))
}

describe.each(['perKey', 'initial'])('with %s', (form) => {
  test('a task is retried with backoff and one idempotency key, and each ending runs one command', () =>
    fixture(form)(async ({ job, runs, sees, rows, eventually }) => {
      const id = await job.run('flaky', [3])
      const seen: unknown[] = [['k', 3]]
      await sees(seen)
      expect(runs.map((run) => [run.attempt, run.idempotencyKey])).toEqual(
        [1, 2, 3, 4].map((n) => [n, id]),
      )
      expect(runs[3]!.atMs - runs[2]!.atMs).toBeGreaterThan(1_900)
      const endings = {
        flaky: 'attempt 2',
        decline: 'DECLINED',
        money: 'INVALID_RESULT',
        large: 'INVALID_RESULT',
        hang: 'TIMEOUT',
      }
      for (const [name, ending] of Object.entries(endings)) {
        await job.run(name, [9], { id: name, attempts: 2, timeoutMs: 100 })
        seen.push(ending)
        await sees(seen)
      }
      await job.runUnread('money')
      await job.run('wait', [0], { id: 'z', done: 'broken' })
      await eventually(async () =>
        expect(await rows()).toMatchObject([
          ...['flaky', 'hang', 'large', 'money'].map((name) => ({
            kind: 'task',
            name,
            key: 'k',
            state: 'failed',
          })),
          { id: 'z', name: 'broken', state: 'failed' },
        ]),
      )
      await job.run('count')
      await sees([...seen, [1]])
      await job.run('row')
      await sees([...seen, [1], [{ at: '1970-01-01T00:00:00.000Z', response: {}, ratio: null }]])
    }))

  test('cancelling, replacing or timing out aborts the signal, and drops the result', () =>
    fixture(form)(async ({ job, runs, sees, started, rows }) => {
      for (const id of ['cancelled', 'replaced']) await job.run('wait', [9_000], { id })
      await started(2)
      expect(await job.stop('cancelled')).toBe(true)
      await job.run('wait', [9_000], { id: 'replaced', timeoutMs: 200, attempts: 1 })
      await sees(['TIMEOUT'])
      expect(runs.map(({ signal }) => signal.reason as unknown)).toMatchObject(
        ['ABORTED', 'ABORTED', 'TIMEOUT'].map((code) => ({ code })),
      )
      for (const wrong of [
        { done: 'typo' },
        { attempts: 0 },
        { timeoutMs: -1 },
        { id: 1 },
        { retries: 1 },
      ])
        await expect(job.run('wait', [], wrong)).rejects.toThrow('this.task')
      await expect(job.run('wait', 5 as never)).rejects.toThrow('must be an array')
      expect(await rows()).toHaveLength(1)
    }))
})

test('a task outlives its deleted key, and leaves no record', () =>
  fixture('perKey')(async ({ on, job, runs, started, eventually }) => {
    await job.leave()
    await started(1)
    await eventually(() => expect(machineOf(on('a').part).state).toEqual({}))
    expect(runs[0]!.signal.aborted).toBe(false)
  }))

test('a task that outlasts its lease runs once, also while its shard moves away', () =>
  fixture('perKey')(async ({ on, job, runs, sees, start, started, status, eventually }) => {
    await start('d')
    await job.run('wait', [15_000])
    await started(1)
    await on('a').cluster.admin.join('d')
    await on('a').cluster.admin.drain(runs[0]!.host)
    await eventually(async () =>
      expect((await status('d'))?.hosts).not.toHaveProperty(runs[0]!.host),
    )
    expect(await job.seen()).toEqual([])
    await sees([[1, 15_000]])
  }))

test.each([
  ['closes', 'CLOSED', 4_000],
  ['is cut off', 'UNAVAILABLE', 7_000],
])('if its host %s, an attempt is aborted and another host takes over', (_, code, withinMs) =>
  fixture('perKey')(async ({ on, sim, job, runs, sees, started, waiting, pass }) => {
    await job.run('wait', [8_000], { attempts: 1 })
    await started(1)
    const { host, signal } = runs[0]!
    if (code === 'CLOSED') await on(host).part.close()
    for (const other of 'abc'.replace(host, '')) {
      sim.setCut(host, other, true)
      sim.setCut(other, host, true)
    }
    await pass(withinMs)
    expect([runs.length, waiting.most, signal.reason]).toMatchObject([2, 1, { code }])
    await sees([[2, 8_000]], runs[1]!.host)
  }),
)

test('a task that always takes its host down fails after ten interruptions', () =>
  fixture('initial')(async ({ sim, job, runs, sees, start, started }) => {
    await job.run('wait', [50_000])
    for (let count = 1; count <= 10; count++) {
      await started(count)
      sim.crash(runs.at(-1)!.host)
      await start(runs.at(-1)!.host)
    }
    await sees(['INTERRUPTED'])
    expect(runs.at(-1)?.attempt).toBe(10)
  }))

test('tasks without an implementation are reported, write nothing, and run once a follower has it', () => {
  const implementing = new Set<string>()
  return fixture(
    'initial',
    implementing,
  )(async ({ on, sim, job, sees, start, status, pass }) => {
    await job.run('wait', [0])
    await pass(500)
    const { ledger } = machineOf(on('a').part)
    await pass(3_000)
    expect(machineOf(on('a').part).ledger).toBe(ledger)
    const { store, leaders } = (await status('a'))!
    expect(store?.problems).toEqual([expect.stringContaining('withTasks')])
    expect(store?.tasks).toEqual({ wait: { pending: 1, failed: 0 } })
    const follower = leaders['b'] ? 'c' : 'b'
    implementing.add(follower)
    sim.crash(follower)
    await start(follower)
    await sees([[1, 0]])
    expect(await status('a')).toMatchObject({ leaders, store: { problems: [] } })
  })
})

test('a backlog keeps to the concurrency, shares log entries, and delays neither timers nor other tasks', () =>
  fixture('initial')(async ({ on, job, runs, waiting, pass }) => {
    for (let count = 0; count < BACKLOG; count += 500) await job.flood(500)
    await job.remind()
    await job.run('flaky', [0])
    await pass(1_000)
    expect(await job.seen()).toEqual([['timer'], ['k', 0]])
    const machine = machineOf(on('a').part)
    expect(machine.tasks.size).toBeGreaterThan(BACKLOG / 2)
    while (machine.tasks.size > 0) await pass(500)
    expect([runs.length, waiting.most]).toEqual([BACKLOG + 1, 50])
    expect(machine.ledger?.revision).toBeLessThan(BACKLOG / 2)
  }))

test('a gateway refuses the outcome of a task from a remote caller', () => {
  const request = { type: 'task', step: 'succeed', idempotencyKey: 'k', lease: '1' }
  expect(() => checkedCommands([JSON.stringify(request)], undefined)).toThrow('unknown type')
})

test('withTasks refuses anything but functions and a valid concurrency', () => {
  for (const wrong of [undefined, {}, { send: 1 }, [() => {}]])
    expect(() => withTasks(tally, wrong as never)).toThrow('object of functions')
  expect(() => withTasks(tally, { send() {} }, { concurrency: 0 })).toThrow('concurrency')
  for (const wrong of [{ send: 0 }, { sned: 1 }, 8, null])
    expect(() => withTasks(tally, { send() {} }, { concurrencyByName: wrong as never })).toThrow(
      'concurrencyByName',
    )
})
