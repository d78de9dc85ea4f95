// Several coordinators of one store, as many processes have them: asked directly, and by node-cron.
import type { HostedKv } from '@quorate/kv'
import { schedule } from 'node-cron'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runCoordinator } from '../src/index.ts'

/** So long that no test sees a lock end by itself. */
const TTL_MS = 3_600_000
let cluster: TestCluster
let kv: HostedKv
beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  kv = cluster.kv('a')
})
afterAll(() => cluster.close())

/** Resolves once so many others wait for a run. */
async function waiting(name: string, count: number): Promise<void> {
  const prefix = `quorate.lock/{${encodeURIComponent(`cron/${name}`)}}/waiting/`
  while ((await kv.count({ prefix })) !== count);
}

describe('a run', () => {
  it('is for one of many processes, and for none after it has ended', async () => {
    const processes = Array.from({ length: 5 }, () => runCoordinator(kv))
    const elected: number[] = []
    const answers = processes.map(async (one, at) => {
      if (!(await one.shouldRun('once', TTL_MS))) return false
      if (elected.push(at) === 1) await waiting('once', 4)
      await one.onComplete('once')
      return true
    })
    expect((await Promise.all(answers)).filter(Boolean).length).toBe(1)
    expect(elected.length).toBe(1)
    expect(await runCoordinator(kv).shouldRun('once', TTL_MS)).toBe(false)
    expect(await runCoordinator(kv).shouldRun('another', TTL_MS)).toBe(true)
  })

  it('goes to the next process if the first one loses it before the job has ended', async () => {
    const [first, second] = [runCoordinator(kv), runCoordinator(kv)]
    expect(await first.shouldRun('cut off', TTL_MS)).toBe(true)
    const next = second.shouldRun('cut off', TTL_MS)
    await Promise.race([next, waiting('cut off', 1)])
    await kv.deleteRange({ prefix: 'quorate.lock/{cron%2Fcut%20off}/holder' })
    expect(await next).toBe(true)
    await second.onComplete('cut off')
    expect(await runCoordinator(kv).shouldRun('cut off', TTL_MS)).toBe(false)
  })

  it('is recorded before its coordinator has closed, and none begins after that', async () => {
    const [first, second] = [runCoordinator(kv), runCoordinator(kv)]
    expect(await first.shouldRun('last', TTL_MS)).toBe(true)
    const next = second.shouldRun('last', TTL_MS)
    await waiting('last', 1)
    // It runs nothing, and waits no longer.
    await second.close()
    expect(await next).toBe(false)
    const closed = first.close().then(() => kv.get('cron/last'))
    expect(await first.shouldRun('later', TTL_MS)).toBe(false)
    await first.onComplete('last')
    expect(await closed).toBeDefined()
  })

  it('has no place in its queue for a coordinator that has closed', async () => {
    await runCoordinator(kv).shouldRun('left', TTL_MS)
    const second = runCoordinator(kv)
    let answer: boolean | undefined
    const next = second.shouldRun('left', TTL_MS).then((given) => (answer = given))
    await waiting('left', 1)
    await second.close()
    // A store that is closed now would leave the key of a caller that has not yet left the queue.
    expect(answer).toBe(false)
    await next
  })

  it('that does not end keeps no coordinator open after the signal', async () => {
    const coordinator = runCoordinator(kv)
    expect(await coordinator.shouldRun('endless', TTL_MS)).toBe(true)
    const stop = new AbortController()
    const closed = coordinator.close({ signal: stop.signal })
    stop.abort()
    await closed
    await coordinator.close({ signal: stop.signal })
    expect(await kv.get('cron/endless')).toBeUndefined()
  })

  it('is completed by the process that has it', async () => {
    await expect(runCoordinator(kv).onComplete('none')).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: 'this process does not run none',
    })
  })
})

it('lets node-cron run each job once for all schedules', async () => {
  const runs: string[] = []
  const skipped: (string | undefined)[] = []
  const tasks = Array.from({ length: 3 }, () =>
    schedule('* * * * * *', ({ date }) => void runs.push(date.toISOString()), {
      name: 'each second',
      distributed: true,
      runCoordinator: runCoordinator(kv, { prefix: 'node-cron/' }),
    }),
  )
  // Each time has one run, and the two others are told that it was not for them.
  await new Promise<void>((resolve) => {
    for (const task of tasks) {
      task.on('execution:skipped', ({ reason }) => {
        if (skipped.push(reason) === 4) resolve()
      })
    }
  })
  for (const task of tasks) await task.destroy()
  expect(new Set(skipped)).toEqual(new Set(['not-elected']))
  expect(runs.length).toBeGreaterThanOrEqual(2)
  expect(new Set(runs).size).toBe(runs.length)
})

it('refuses unknown options', () => {
  expect(() => runCoordinator(kv, { prefx: 'x' } as object)).toThrow('is "prefix" meant?')
})

it.each([7, {}])('refuses the prefix %j', (prefix) => {
  expect(() => runCoordinator(kv, { prefix } as object)).toThrow(/prefix of runCoordinator/)
})
