// The faults of disks and clocks in the processes of a live lab, and its end.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Clock, HostStorage, LogStorage } from '@quorate/core'
import { silentLogger, noMetrics, systemClock } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { FaultName } from '../src/engine/commands.ts'
import { DEFAULTS } from '../src/engine/settings.ts'
import { faultyClock } from '../src/live/faulty-clock.ts'
import { corruptEntry, injectDiskFaults } from '../src/live/faulty-storage.ts'
import { Processes } from '../src/live/processes.ts'

async function logOf(storage: HostStorage): Promise<LogStorage> {
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  await storage.open({ cluster: 'lab', host: 'a', ...context })
  onTestFinished(() => storage.close())
  return storage.group('g', { name: 'raft', format: 1 })
}

const write = (log: LogStorage, seq: number): Promise<void> =>
  log.write({
    seq,
    append: [{ index: seq, epoch: 1, kind: 'command', payload: Uint8Array.of(seq) }],
  })

it('refuses writes to a full disk until the first refused one is repeated, and keeps their order', async () => {
  let faults: FaultName[] = ['full-disk']
  const storage = memoryStorage()
  injectDiskFaults(storage, () => faults)
  const log = await logOf(storage)
  await log.load()
  await expect(write(log, 1)).rejects.toMatchObject({ code: 'NO_SPACE' })
  faults = ['slow-disk']
  await expect(write(log, 2)).rejects.toMatchObject({ code: 'NO_SPACE' })
  const done: number[] = []
  const slow = write(log, 1).then(() => done.push(1))
  faults = []
  await Promise.all([slow, write(log, 2).then(() => done.push(2))])
  expect(done).toEqual([1, 2])
  faults = ['failed-sync']
  await expect(write(log, 3)).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
})

it('damages an entry in real files so that the storage finds it', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-corrupt-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const open = () => fsStorage(directory, { onDamage: 'repair', segmentBytes: 65_536 })
  const first = open()
  const log = await logOf(first)
  await log.load()
  for (const seq of [1, 2, 3]) await write(log, seq)
  await first.close()
  await corruptEntry(directory)
  expect((await (await logOf(open())).load()).faulty).toEqual([{ first: 2, last: 2 }])
})

it('runs time, date and timers at the current rate', () => {
  let realMs = 0
  const timers: [number, () => void][] = []
  const real: Clock = {
    ...systemClock(),
    now: () => realMs,
    wallNow: () => 1_000 + realMs,
    setTimer(ms, run) {
      timers.push([ms, run])
      return { cancel() {} }
    },
  }
  let conditions = { clockRate: 4, dateOffsetMs: 0 }
  const clock = faultyClock(real, () => conditions)
  let fired = 0
  clock.setTimer(400, () => fired++)
  realMs = 50
  expect([clock.now(), clock.wallNow()]).toEqual([200, 1_200])
  conditions = { clockRate: 1, dateOffsetMs: 7 }
  realMs = 100
  timers[0]?.[1]()
  expect([fired, clock.wallNow(), timers.map(([ms]) => ms)]).toEqual([0, 1_257, [100, 150]])
  realMs = 250
  timers[1]?.[1]()
  expect(fired).toBe(1)
})

it('leaves no timer of a client, which would keep the server from ending', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const cluster = new Processes(DEFAULTS, { onEvent() {}, onFlight() {}, onRestart() {} })
  const { clock } = cluster.client('client 1')
  clock.setTimer(Infinity, () => {})
  cluster.close()
  clock.setTimer(Infinity, () => {})
  expect(vi.getTimerCount()).toBe(0)
})
