// Reads can fail for a while. A snapshot that was set aside for that reason may be the only one that a start can use.
import { describe, expect, it } from 'vitest'
import { verifyStoreOn } from '../../src/repair/inspect.ts'
import { ALGORITHM, failure, snapshotAt, workOn } from '../support/samples.ts'
import type { Store } from '../support/stores.ts'
import { failing, flipIn, store, storeWith } from '../support/stores.ts'

/** A group with snapshots at 5 and 20, and the paths of their files. */
async function inUse(): Promise<{ one: Store; older: string; newer: string }> {
  const one = await storeWith(20, { scrubBytesPerSecond: 1_048_576 })
  const take = async (index: number): Promise<string> => {
    const snapshot = await snapshotAt(one.log, index, 500)
    await one.write({ snapshot, compactTo: index })
    return `/data/snapshots/1.${snapshot.id}.snap`
  }
  return { one, older: await take(5), newer: await take(20) }
}

/** Lets the scrubber meet a file that cannot be read. */
async function setAside({ fs, clock }: Store, file: string, takesWrites = true): Promise<void> {
  fs.hook = ({ name, path }) => {
    if (name === 'read' ? path === file : name === 'writev' && !takesWrites) throw failure('EIO')
  }
  await clock.pass(2000)
  fs.hook = undefined
  expect(fs.readdir('/data/snapshots').map((name) => `/data/snapshots/${name}`)).toContain(
    `${file}.corrupt`,
  )
}

/** The index of the snapshot that a start uses, and can read. */
async function startedFrom(one: Store): Promise<number | undefined> {
  const again = await store({}, await one.closed())
  const { snapshot } = await again.log.load()
  for await (const chunk of again.log.readSnapshot(snapshot!.id)) expect(chunk).toHaveLength(500)
  await again.storage.close()
  return snapshot?.index
}

describe('recovery restores an intact snapshot that was set aside after a temporary read error,', () => {
  it('if the previous snapshot is damaged', async () => {
    const { one, older, newer } = await inUse()
    await setAside(one, newer)
    flipIn(one.fs, older, 200)
    expect(await startedFrom(one)).toBe(20)
  })

  it('if entries that the previous snapshot needs are lost', async () => {
    const { one, newer } = await inUse()
    await setAside(one, newer)
    failing(one.fs, 'read', 'EIO', /0{9}1\.seg/)
    await workOn(one.storage.group('busy', ALGORITHM), 90)
    one.fs.hook = undefined
    expect(one.fs.readdir('/data/log')).not.toContain('0000000001.seg')
    expect(await startedFrom(one)).toBe(20)
  })

  it('if it is the older snapshot and the newer one is damaged', async () => {
    const { one, older, newer } = await inUse()
    await setAside(one, older, false)
    flipIn(one.fs, newer, 200)
    expect(await startedFrom(one)).toBe(5)
  })

  it('even if the rename needs disk space that only the ballast file can provide', async () => {
    const { one, newer } = await inUse()
    await setAside(one, newer)
    const fs = await one.closed()
    fs.open('/data/ballast', 'wx+').close()
    let isFull = true
    fs.hook = ({ name, path }) => {
      if (name === 'unlink' && path === '/data/ballast') isFull = false
      if (name === 'rename' && isFull) throw failure('ENOSPC')
    }
    const { log } = await store({}, fs)
    expect((await log.load()).snapshot?.index).toBe(20)
  })

  it('even if it is only the fallback of an intact snapshot', async () => {
    const { one, older, newer } = await inUse()
    await setAside(one, older, false)
    const again = await store({}, await one.closed())
    const { snapshot } = await again.log.load()
    flipIn(again.fs, newer, 200)
    const chunks = again.log.readSnapshot(snapshot!.id)[Symbol.asyncIterator]()
    await expect(chunks.next()).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    await again.append(21, 21)
    // No batch records this one.
    await snapshotAt(again.log, 21)
    expect(await startedFrom(again)).toBe(5)
  })
})

describe('a snapshot that was set aside after a temporary read error', () => {
  it.each([
    ['one restart', 1],
    ['two restarts', 2],
  ])('is restored, and becomes the fallback of the next snapshot after %s', async (_, starts) => {
    const { one, older, newer } = await inUse()
    await setAside(one, newer)
    flipIn(one.fs, older, 200)
    let again = await store({}, await one.closed())
    if (starts > 1) again = await store({}, again.crashed())
    await again.append(21, 21)
    const snapshot = await snapshotAt(again.log, 21, 500)
    await again.write({ snapshot, compactTo: 21 })
    flipIn(again.fs, `/data/snapshots/1.${snapshot.id}.snap`, 200)
    expect(await startedFrom(again)).toBe(20)
  })

  it('is restored without a write to the log if disk space is low at startup', async () => {
    const { one, newer } = await inUse()
    await setAside(one, newer)
    const fs = await one.closed()
    failing(fs, 'writev', 'EIO', /\.seg$/)
    const { log } = await store({ lowWaterBytes: 2 ** 50 }, fs)
    expect((await log.load()).snapshot?.index).toBe(20)
  })

  it('is restored even if the disk is too full to record that in the log', async () => {
    const { one, newer } = await inUse()
    await setAside(one, newer)
    const fs = await one.closed()
    let refused = 0
    fs.hook = ({ name, path }) => {
      if (name === 'writev' && path.endsWith('.seg') && refused++ === 0) throw failure('ENOSPC')
    }
    const { log } = await store({}, fs)
    expect(refused).toBeGreaterThan(0)
    expect((await log.load()).snapshot?.index).toBe(20)
  })
})

describe('verifyStore', () => {
  it('accepts an intact snapshot that was set aside after a temporary read error', async () => {
    const { one, older, newer } = await inUse()
    await setAside(one, newer)
    const fs = await one.closed()
    const names = fs.readdir('/data/snapshots')
    expect(verifyStoreOn(fs, '/data').findings).toEqual([])
    flipIn(fs, older, 200)
    expect(verifyStoreOn(fs, '/data').findings).toMatchObject([
      { message: expect.stringContaining(older) as string },
    ])
    expect(fs.readdir('/data/snapshots')).toEqual(names)
  })

  it('reports a snapshot that was set aside and is really damaged', async () => {
    const { one, newer } = await inUse()
    await setAside(one, newer)
    flipIn(one.fs, `${newer}.corrupt`, 200)
    expect(verifyStoreOn(await one.closed(), '/data').findings).toMatchObject([
      { kind: 'damage', message: expect.stringContaining(newer) as string },
    ])
  })
})
