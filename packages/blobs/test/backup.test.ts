// Blobs in backups, and the protection of blocks from metadata that has gone back in time.
import { Readable } from 'node:stream'
import type { BackupSection } from '@quorate/cluster'
import { backupSections } from '@quorate/cluster/internal'
import type { KvEntry } from '@quorate/kv'
import { describe, expect, it, vi } from 'vitest'
import { content, sha256 } from './support/content.ts'
import type { World } from './support/world.ts'
import { startWorld } from './support/world.ts'

const alone = { hosts: ['a'], blobs: { replicas: 1 } }
const sectionOf = (world: World): BackupSection =>
  backupSections(world.hostOf('a')).find(({ name }) => name === 'blobs')!

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = []
  for await (const item of items) found.push(item)
  return found
}

describe('the backup section', () => {
  it('restores content, type and time with higher versions, and commits no truncated blob', async () => {
    using source = await startWorld(alone)
    for (let round = 0; round < 5; round++) await source.put('empty', '')
    await source.put('large', content(1, 3000), { type: 'image/png' })
    const records = await source.run(all(sectionOf(source).export({})))
    using target = await startWorld()
    const restore = (some: Uint8Array[]): Promise<void> =>
      target.run(sectionOf(target).import(Readable.from(some), { overwrite: true }))
    await expect(restore(records.slice(0, -1))).rejects.toMatchObject({ code: 'STORAGE_CORRUPT' })
    expect(await target.read('large')).toBeUndefined()
    await restore(records)
    for (const { version, ...info } of await source.run(all(source.on('a').list()))) {
      const restored = await target.run(target.on('b').stat(info.name))
      expect(restored).toMatchObject(info)
      expect(restored!.version).toBeGreaterThan(version)
      expect(await target.read(info.name)).toBe(info.sha256)
    }
    const check = (manifest: number): Promise<void> =>
      target.run(sectionOf(target).check({ counts: {}, manifest }, { overwrite: false }))
    await expect(check(1)).rejects.toMatchObject({ code: 'CONFLICT' })
    await expect(check(2)).rejects.toMatchObject({ code: 'STORAGE_VERSION_MISMATCH' })
  })

  it('restores later blobs and reads a bounded amount ahead while uploads are stalled', async () => {
    using world = await startWorld(alone)
    for (const name of 'abc') await world.put(name, content(1, name === 'c' ? 12_000 : 10))
    const records = await world.run(all(sectionOf(world).export({})))
    for (const name of 'abc') await world.run(world.on('a').delete(name))
    let read = 0
    async function* source(): AsyncGenerator<Uint8Array> {
      for (const record of records) {
        read += record.length
        yield record
      }
    }
    const stalled = world.hold('a', /^compareAndSet \S*name\/[ac] /)
    const restore = sectionOf(world).import(source(), { overwrite: false })
    await world.pass(1000)
    expect(await world.run(all(world.on('a').list()))).toMatchObject([{ name: 'b' }])
    expect(read).toBeGreaterThan(2048)
    expect(read).toBeLessThan(5000)
    stalled.release()
    await world.run(restore)
    expect(await world.read('c')).toBe(sha256(content(1, 12_000)))

    await world.reopen('a', { reserveBytes: Number.MAX_SAFE_INTEGER, blockBytes: 2000 })
    await expect(
      world.run(sectionOf(world).import(source(), { overwrite: true })),
    ).rejects.toMatchObject({ code: 'NO_SPACE' })
  })

  it('brings back a replaced and collected blob over a running store, and keeps newer blobs', async () => {
    using world = await startWorld({ ...alone, managed: {} })
    await world.put('f', 'before')
    const backup = await world.run(all(world.kv().backup({ compress: false })))
    await world.put('f', 'after')
    await world.put('g', 'newer')
    await world.collect()
    await world.run(world.kv().restore(() => Readable.from(backup), { overwrite: true }))
    await world.collect()
    const expected = [sha256('before'), sha256('newer')]
    expect([await world.read('f'), await world.read('g')]).toEqual(expected)
    expect(world.files()).toEqual(expected.toSorted())
  })

  it('restores blobs whose metadata is written through a wrapper of the store', async () => {
    using world = await startWorld(alone)
    const kv = new Proxy(world.kv(), {
      get(target, name) {
        const member: unknown = Reflect.get(target, name)
        return typeof member === 'function' ? (member.bind(target) as unknown) : undefined
      },
    })
    await world.reopen('a', { kv })
    await world.put('f', 'before')
    const backup = await world.run(all(world.kv().backup({ compress: false })))
    await world.put('f', 'after')
    await world.run(world.kv().restore(() => Readable.from(backup), { overwrite: true }))
    expect(await world.read('f')).toBe(sha256('before'))
  })

  it('fails instead of omitting an unreadable blob', async () => {
    using world = await startWorld(alone)
    await world.put('f', 'x')
    world.damage('a', sha256('x'))
    await expect(world.run(all(sectionOf(world).export({})))).rejects.toMatchObject({
      code: 'UNAVAILABLE',
    })
  })
})

describe('older metadata', () => {
  const asBlobStore: object = { [Symbol.for('quorate.writesBlobMetadata')]: true }
  const of010 = (entry: KvEntry): boolean => !/\/(epoch|accepted)$/.test(entry.keyText())

  it.each(['imported', 'restored from 0.1.0', 'recovered'])(
    'suspends garbage collection until it is resumed: %s',
    async (how) => {
      using world = await startWorld({ hosts: ['a', 'b'], metadata: ['a'], blobs: { replicas: 2 } })
      const kv = world.kv()
      await world.put('old', 'old')
      await world.collect()
      const copy = await world.run(all(kv.scan()))
      await world.put('new', 'new')
      if (how === 'recovered') {
        await world.run(kv.deleteRange({ prefix: 'blobs/default/name/new' }))
        for (const { identity } of world.ids.map((id) => world.kv(id))) {
          const status = { ...identity!.status(), recoveryId: 'r1' }
          vi.spyOn(identity!, 'status').mockReturnValue(status)
        }
      } else {
        await world.run(kv.deleteRange({ prefix: 'blobs/default/' }))
        for (const { key, value } of how === 'imported' ? copy : copy.filter(of010))
          await world.run(kv.put(key, value, asBlobStore))
      }
      for (const id of world.ids) await world.reopen(id)
      await world.collect()
      expect(world.holders(sha256('new'))).toEqual(['a', 'b'])
      await world.run(world.on('b').resumeCollection())
      await world.collect()
      expect(world.files()).toEqual([sha256('old'), sha256('old')])
    },
  )
})
