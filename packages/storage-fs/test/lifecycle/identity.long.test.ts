// A store has a random ID and counts its starts, so that peers can detect a replaced disk or an older copy of a disk.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { isId, noMetrics, silentLogger, systemClock } from '@quorate/core'
import type { StorageIdentity } from '@quorate/core'
import { afterEach, describe, expect, it } from 'vitest'
import { fsStorage } from '@quorate/storage-fs'
import type { FsStorage } from '@quorate/storage-fs'
import { encodeMetaSlot, META_SLOT_BYTES, readMeta } from '../../src/format/meta-file.ts'
import { nodeFs } from '../../src/node-fs.ts'

const context = {
  cluster: 'c',
  host: 'a',
  clock: systemClock(),
  logger: silentLogger,
  metrics: noMetrics,
}
const directories: string[] = []
const running: FsStorage[] = []

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), 'quorate-identity-'))
  directories.push(made)
  return made
}

async function open(path: string): Promise<FsStorage> {
  const storage = fsStorage(path, { segmentBytes: 65_536 })
  running.push(storage)
  await storage.open(context)
  return storage
}

async function startOnce(path: string): Promise<StorageIdentity> {
  const storage = await open(path)
  const identity = storage.identity()
  await storage.close()
  return identity
}

afterEach(async () => {
  await Promise.all(running.splice(0).map((storage) => storage.close()))
  for (const made of directories.splice(0)) rmSync(made, { recursive: true, force: true })
})

describe('a store', () => {
  it('keeps its ID and increments its start count at every start', async () => {
    const path = directory()
    const starts = [await startOnce(path), await startOnce(path), await startOnce(path)]
    expect(starts.map(({ epoch }) => epoch)).toEqual([1, 2, 3])
    const store = starts[0]?.store as string
    expect(isId(store)).toBe(true)
    expect(starts.every((start) => start.store === store)).toBe(true)
  })

  it('has a different ID from a store in another directory', async () => {
    const a = await startOnce(directory())
    const b = await startOnce(directory())
    expect(b.store).not.toBe(a.store)
    expect(b.epoch).toBe(1)
  })

  it('never repeats a start count after a crash', async () => {
    const path = directory()
    await startOnce(path)
    const running = await open(path)
    expect(running.identity().epoch).toBe(2)
    // What a crash at this moment would leave.
    const left = directory()
    // The lock is a socket, which cannot be copied.
    cpSync(path, left, { recursive: true, filter: (from) => !basename(from).startsWith('LOCK') })
    const after = await startOnce(left)
    expect(after).toEqual({ store: running.identity().store, epoch: 3 })
  })

  it('has a lower start count if it is restored from an older copy of its directory', async () => {
    const path = directory()
    await startOnce(path)
    const copy = directory()
    cpSync(path, copy, { recursive: true })
    await startOnce(path)
    const current = await startOnce(path)
    const restored = await startOnce(copy)
    expect(restored.store).toBe(current.store)
    expect(restored.epoch).toBeLessThan(current.epoch)
  })

  it('reports its ID and start count only while it is open', async () => {
    const path = directory()
    const storage = await open(path)
    await storage.close()
    expect(() => storage.identity()).toThrow('closed')
  })
})

describe('the start count in the meta file', () => {
  it('is 0 if the store was written by a version that did not count starts', () => {
    const store = new Uint8Array(16).fill(7)
    const hardStates = [{ group: 1, position: 4_096, bytes: Uint8Array.of(1, 2, 3) }]
    const slot = encodeMetaSlot({ store, seq: 2, durable: 9, hardStates, starts: 0 })
    expect(slot.bytes.length).toBe(META_SLOT_BYTES)
    const path = join(directory(), 'meta')
    const file = nodeFs.open(path, 'wx+')
    file.writev([slot.bytes, new Uint8Array(META_SLOT_BYTES)], 0)
    expect(readMeta(file)).toEqual({ store, seq: 2, durable: 9, hardStates, starts: 0 })
    file.close()
  })

  it('is stored even if hard states fill the rest of the meta file slot', () => {
    const hardStates = Array.from({ length: 400 }, (_, group) => ({
      group,
      position: Number.MAX_SAFE_INTEGER,
      bytes: new Uint8Array(group % 7),
    }))
    const slot = { store: new Uint8Array(16), seq: 1, durable: 1, hardStates, starts: 77 }
    const { bytes, position } = encodeMetaSlot(slot)
    const file = nodeFs.open(join(directory(), 'meta'), 'wx+')
    file.writev([new Uint8Array(META_SLOT_BYTES)], 0)
    file.writev([bytes], position)
    expect(readMeta(file)?.starts).toBe(77)
    file.close()
  })
})
