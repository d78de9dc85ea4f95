// With copy-on-write, a full disk refuses a write within a segment, and has no room for another one either.
import type { CrashFs } from '@quorate/sim'
import { beforeEach, expect, it } from 'vitest'
import { forbidAssertions } from '../support/assertions.ts'
import { entry, failure, settled, snapshotAt } from '../support/samples.ts'
import { Store, codeOf, failing, flipIn, store, storeWith } from '../support/stores.ts'

beforeEach(forbidAssertions)

/** A group with snapshots at 5 and 20, and the path of the newer one. */
async function inUse(): Promise<{ one: Store; newer: string }> {
  const one = await storeWith(20, { scrubBytesPerSecond: 1_048_576 })
  let newer = ''
  for (const index of [5, 20]) {
    const snapshot = await snapshotAt(one.log, index, 500)
    await one.write({ snapshot, compactTo: index })
    newer = `/data/snapshots/1.${snapshot.id}.snap`
  }
  return { one, newer }
}

/** Starts while the log takes no writes; no time passes. */
async function started(fs: CrashFs): Promise<{ again: Store; outcome: string }> {
  failing(fs, 'writev', 'ENOSPC', /\/log\//)
  const again = new Store({}, fs)
  let outcome = 'waits'
  void codeOf(again.open().then(() => undefined)).then((code) => (outcome = code))
  for (let turn = 0; turn < 20; turn++) await settled()
  return { again, outcome: outcome === 'written' ? 'open' : outcome }
}

it('startup fails with NO_SPACE if it must switch to the older snapshot but has no space to record the switch', async () => {
  const { one, newer } = await inUse()
  const fs = await one.closed()
  flipIn(fs, newer, 200)
  const { again, outcome } = await started(fs)
  expect(outcome).toBe('NO_SPACE')
  expect(again.clock.pending).toBe(0)
  fs.hook = undefined
  const { log } = await store({}, fs)
  expect(await log.load()).toMatchObject({ snapshot: { index: 5 }, lastIndex: 20 })
})

it.each(['before', 'while'])(
  'startup fails with STORAGE_FAILED if close() is called %s startup waits for a file descriptor',
  async (when) => {
    const { one, newer } = await inUse()
    const fs = await one.closed()
    flipIn(fs, newer, 200)
    fs.hook = ({ name, path }) => {
      if (name === 'writev' && path.includes('/log/')) throw failure('ENOSPC')
      if (name === 'open' && path.includes('spare')) throw failure('EMFILE')
    }
    const again = new Store({}, fs)
    const opened = codeOf(again.open().then(() => undefined))
    if (when === 'while') for (let turn = 0; turn < 20; turn++) await settled()
    let isClosed = false
    void again.storage.close().then(() => (isClosed = true))
    for (let turn = 0; turn < 20; turn++) await settled()
    expect(again.logged('warn', /file descriptor/)).toHaveLength(1)
    expect(isClosed).toBe(true)
    expect(await opened).toBe('STORAGE_FAILED')
    expect(again.clock.pending).toBe(0)
    fs.hook = undefined
    const { log } = await store({}, fs)
    expect(await log.load()).toMatchObject({ snapshot: { index: 5 }, lastIndex: 20 })
  },
)

it('on a full disk, a storage starts from a snapshot that was set aside after a temporary read error', async () => {
  const { one, newer } = await inUse()
  failing(one.fs, 'read', 'EIO', new RegExp(`${newer}$`))
  await one.clock.pass(2000)
  one.fs.hook = undefined
  const { again, outcome } = await started(await one.closed())
  expect(outcome).toBe('open')
  expect(again.storage.spaceLow).toBe(true)
  expect((await again.log.load()).snapshot?.index).toBe(20)
  again.fs.hook = undefined
  await again.clock.pass(2000)
  await again.write({ append: [entry(21)] })
  const { log } = await store({}, again.crashed())
  expect(await log.load()).toMatchObject({ snapshot: { index: 20 }, lastIndex: 21 })
})

it('a write that fails with ENOSPC is rejected only after the log has continued in another segment', async () => {
  const one = await storeWith(13)
  failing(one.fs, 'writev', 'ENOSPC', /\/log\//)
  let outcome = 'waits'
  void codeOf(one.write({ append: [entry(14)] })).then((code) => (outcome = code))
  await settled()
  await one.clock.pass(2000)
  expect(outcome).toBe('waits')
  one.fs.hook = undefined
  await one.clock.pass(2000)
  expect(outcome).toBe('NO_SPACE')
})
