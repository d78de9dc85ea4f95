// Runs that node-cron drops without telling the coordinator, on its oldest and newest supported versions.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as newest from 'node-cron'
import type { ScheduledTask, TaskFn } from 'node-cron'
import * as oldest from 'node-cron-oldest'
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { TestCluster } from '@quorate/test-support/kv/cluster'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Coordinator } from '../src/coordinator.ts'
import { runCoordinator } from '../src/index.ts'
import type { RunCoordinator } from '../src/index.ts'
import { loadNodeCron } from '../src/library.ts'

const HOUR = 3_600_000
const logger = { info() {}, warn() {}, error() {}, debug() {} }
let cluster: TestCluster
let directory: string
beforeAll(async () => {
  cluster = await testCluster({ hosts: ['a'], replicas: 1 })
  directory = mkdtempSync(join(tmpdir(), 'quorate-cron-'))
})
afterAll(async () => {
  await cluster.close()
  rmSync(directory, { recursive: true })
})

const installed = (): RunCoordinator => runCoordinator(cluster.kv('a'))
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Whether another process would run the job. */
async function isTakenOver(key: string): Promise<boolean> {
  const other = new Coordinator(cluster.kv('a'), 'cron/', Promise.resolve([]))
  const isElected = await other.shouldRun(key, HOUR)
  if (isElected) await other.onComplete(key)
  return isElected
}

describe.concurrent.each([
  ['newest', newest, installed],
  ['CommonJS', createRequire(import.meta.url)('node-cron') as typeof newest, installed],
  [
    'oldest',
    oldest as unknown as typeof newest,
    () => new Coordinator(cluster.kv('a'), 'cron/', Promise.resolve([oldest])),
  ],
])('the %s node-cron', (version, cron, create) => {
  /** Schedules a task and resolves once it has won a run. */
  async function start(
    label: string,
    job: TaskFn | string,
    maxRandomDelay = 0,
  ): Promise<{ task: ScheduledTask; coordinator: RunCoordinator; key: string }> {
    const name = `${version}:${label}`
    const coordinator = create()
    const options = {
      name,
      logger,
      maxRandomDelay,
      distributed: true,
      noOverlap: true,
      startTimeout: HOUR,
    }
    const task = cron.schedule('* * * * * *', job, {
      ...options,
      distributedLease: HOUR,
      runCoordinator: coordinator,
    })
    const time = await new Promise<Date>((resolve) =>
      task.once('execution:started', ({ date }) => resolve(date)),
    )
    await nextTurn()
    return { task, coordinator, key: `${name}:${time.toISOString()}` }
  }

  it('hands over a run whose task is destroyed during the random delay', async () => {
    const { task, coordinator, key } = await start('delayed', () => {}, 500 * HOUR)
    await task.destroy()
    await coordinator.close()
    expect(await isTakenOver(key)).toBe(true)
  })

  it('keeps a run whose task is destroyed during the job', async () => {
    let finish = (): void => {}
    const { task, coordinator, key } = await start(
      'busy',
      () => new Promise<void>((resolve) => (finish = resolve)),
    )
    await task.destroy()
    await nextTurn()
    finish()
    await coordinator.close()
    expect(await isTakenOver(key)).toBe(false)
  })

  it('hands over a run whose background process crashes', async () => {
    const file = join(directory, `${version}.cjs`)
    writeFileSync(file, 'exports.task = () => process.exit(1)')
    const { task, coordinator, key } = await start('crashing', file)
    await coordinator.close()
    await task.destroy()
    expect(await isTakenOver(key)).toBe(true)
  })

  it('starts no run for a stopped task', async () => {
    const task = cron.createTask('* * * * *', () => {}, { name: version })
    expect(await create().shouldRun(`${version}:${new Date(0).toISOString()}`, HOUR)).toBe(false)
    await task.destroy()
  })
})

it('refuses a node-cron without coordinators', () => {
  const library = join(directory, 'node_modules', 'node-cron')
  mkdirSync(library, { recursive: true })
  writeFileSync(join(library, 'index.js'), 'exports.getTasks = () => new Map()')
  expect(() => loadNodeCron(join(directory, 'main.js'))).toThrow('install node-cron 4.6 or later')
})
