// Tasks whose service hangs, whose function crashes its host, or whose backlog or failures fill the quota.
import { sleep } from '@quorate/core/internal'
import { expect, test } from 'vitest'
import { defineStore, hostStore, withTasks } from '../../src/index.ts'
import type { Cluster, WithTasksOptions } from '../../src/index.ts'
import { gatewayOf } from '../../src/internal.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const QUOTA = 1_048_576
const jobs = defineStore({
  name: 'jobs',
  shards: 1,
  perKey: { seen: [] as unknown[] },
  commands: {
    run(_, count: number, name: string, ms: number, options: object = {}) {
      for (let at = 0; at < count; at++) this.task(name, [ms], { done: 'note', ...options })
    },
    note: (job, outcome: unknown) => job.seen.push(outcome),
    remove() {
      this.delete()
    },
    fanOut() {
      for (const ms of [1, 2]) this.task('charge', [ms], { done: 'remove' })
    },
  },
  queries: { seen: (job) => job.seen },
})

function fixture(options: WithTasksOptions = {}) {
  const service = { isUp: false, mails: 0, host: '', crash: (_host: string): unknown => undefined }
  const open = (cluster: Cluster) => {
    const { id, clock } = cluster.host
    const tasks = {
      async mail(length: number) {
        for (service.mails++; !service.isUp;) await sleep(clock, 500)
        return 'x'.repeat(length)
      },
      async charge(this: { attempt: number }, ms: number) {
        service.host = id
        await sleep(clock, ms)
        return this.attempt
      },
      crash: (ms: number) => sleep(clock, ms).then(() => service.crash(id)),
      refuse: () => Promise.reject(new Error('refused')),
    }
    return hostStore(cluster, withTasks(jobs, tasks, options))
  }
  type Hosts = World<ReturnType<typeof open>>
  const helpers = ({ on }: Hosts) => ({
    service,
    job: (key = 'k') => on('a').part.key(key),
    machine: () => machineOf(on('a').part),
    async fill(length: number, done: string) {
      for (let count = 0; ;) {
        const calls = Array.from({ length: 10 }, () =>
          on('a').part.key(`k${count++}`).run(1, 'mail', length, { done }),
        )
        if ((await Promise.allSettled(calls)).every(({ status }) => status === 'rejected')) return
      }
    },
  })
  return (scenario: (world: Hosts & ReturnType<typeof helpers>) => Promise<void>) =>
    simulated(open, (world) => scenario({ ...world, ...helpers(world) }), 'raft', {
      a: QUOTA,
      b: QUOTA,
      c: QUOTA,
    })
}

test.each([
  [{}, 64, [1]],
  [{ concurrency: 70 }, 70, []],
  [{ concurrency: 4, concurrencyByName: { mail: 3 } }, 3, [1]],
])('with %j, a service that hangs takes %i slots', (options, slots, charges) =>
  fixture(options)(async ({ job, service, pass }) => {
    await job().run(80, 'mail', 0)
    await pass(500)
    await job().run(1, 'charge', 0)
    await pass(1_000)
    expect([service.mails, await job().seen()]).toEqual([slots, charges])
  }),
)

test('a task that crashes its host fails alone', () =>
  fixture()(async ({ job, service, sim, start, pass, eventually }) => {
    let crashes = 0
    service.crash = (host) =>
      new Promise(() =>
        sim.after(0, () => {
          crashes++
          sim.crash(host)
          void start(host)
        }),
      )
    await job().run(4, 'charge', 3_000, { failed: 'note' })
    await job('bad').run(1, 'crash', 300, { failed: 'note' })
    const isOver = (): boolean => crashes === 10
    while (!isOver()) await pass(1_000)
    await eventually(async () =>
      expect(await job('bad').seen()).toMatchObject([{ code: 'INTERRUPTED' }]),
    )
    expect((await job().seen()).map((outcome) => typeof outcome)).toEqual(Array(4).fill('number'))
  }))

test('a closing host lets a short task finish', () =>
  fixture()(async ({ on, job, service, pass, eventually }) => {
    await job().run(1, 'charge', 2_500)
    await pass(500)
    const other = on(service.host === 'a' ? 'b' : 'a').part
    await on(service.host).part.close()
    await eventually(async () => expect(await other.key('k').seen()).toEqual([1]))
  }))

// `fanOut` adds data before it frees any, so what runs at once must fit into the allowance beyond this small quota.
test.each([
  ['remove', 4_000, {}],
  ['fanOut', 700, { concurrencyByName: { mail: 8 } }],
])('a backlog that has filled the quota drains through "%s"', (done, length, options) =>
  fixture(options)(async ({ fill, service, machine, eventually }) => {
    await fill(length, done)
    expect(machine().tasks.size).toBeGreaterThan(200)
    service.isUp = true
    await eventually(() => expect(machine().records.size).toBe(0))
  }),
)

test('results that their commands keep do not grow far beyond the quota', () =>
  fixture({ concurrency: 8 })(async ({ fill, service, machine, pass }) => {
    await fill(10_000, 'note')
    service.isUp = true
    await pass(12_000)
    expect(service.mails).toBeGreaterThan(8)
    expect(machine().tree.bytes).toBeLessThan(2 * QUOTA)
  }))

test('failures of deleted keys take at most a quarter of the quota, and never expire', () =>
  fixture()(async ({ on, job, machine, pass }) => {
    const all = Array.from({ length: 200 }, (_, at) => job(`k${at}`))
    await Promise.all(all.map((each) => each.run(1, 'refuse', 0, { attempts: 1 })))
    await pass(3_000)
    await Promise.all(all.map((each) => each.remove()))
    const { rows } = await gatewayOf(on('a').part).timers.list({ limit: 1_000 }, 5_000)
    expect(rows.filter(({ canRetry }) => canRetry).length).toBeGreaterThan(40)
    expect(machine().tree.bytes).toBeLessThan(QUOTA / 4)
    const laterMs = on('a').cluster.timeMs()! + 31 * 86_400_000
    for (const id of 'abc') on(id).cluster.timeMs = () => laterMs
    await pass(12_000)
    const later = await gatewayOf(on('a').part).timers.list({ limit: 1_000 }, 5_000)
    expect(later.rows).toEqual(rows)
  }))
