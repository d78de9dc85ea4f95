// Replicas that are lost, damaged or in the wrong place.
import { describe, expect, it } from 'vitest'
import { storageError } from '../src/blocks/directory.ts'
import { content, sha256 } from './support/content.ts'
import { startWorld } from './support/world.ts'

const bytes = content(1, 6 * 1024)
const first = sha256(bytes.subarray(0, 1024))
const metadata = ['a']

describe('repair', () => {
  it('rebuilds the disk of each host in turn, without being asked', async () => {
    using world = await startWorld({ blobs: { maintainEveryMs: 3_600_000 } })
    await world.put('f', bytes)
    const before = world.files().join()
    for (const id of world.ids) {
      world.crash(id)
      world.disk(id).wipe()
      await world.start(id)
      await world.until(() => world.files().join() === before)
    }
    expect(await world.read('f')).toBe(sha256(bytes))
  })

  it.each(['stopped', 'hung'])(
    'uploads with one of three hosts %s, and repairs it afterwards',
    async (how) => {
      using world = await startWorld({
        metadata,
        blobs: { maintainEveryMs: 3_600_000, stepTimeoutMs: 30_000 },
      })
      await world.pass(2000)
      const disk = world.hold('c', /^read/)
      if (how === 'stopped') world.crash('c')
      const startMs = world.sim.nowMs
      await world.put('f', bytes)
      expect(world.sim.nowMs - startMs).toBeLessThan(10_000)
      expect(world.holders(first)).toEqual(['a', 'b'])
      disk.release()
      await world.start('c')
      await world.pass(3000)
      expect(world.files(['c'])).toEqual(world.files(['a']))
    },
  )

  it('refuses an upload with two of three hosts down', async () => {
    using world = await startWorld({ metadata })
    for (const id of ['b', 'c']) world.crash(id)
    await expect(world.put('f', 'x')).rejects.toThrow('wrote 1 of 2 required block replicas')
  })

  it('completes a pass in which one file cannot be deleted', async () => {
    using world = await startWorld({ hosts: ['a'], blobs: { replicas: 1 } })
    await world.put('f', bytes)
    await world.run(world.on('a').delete('f'))
    let removals = 0
    world.onStep = (_, step) => {
      if (step === 'remove' && removals++ === 0) throw new Error('EPERM')
    }
    await expect(world.collect()).rejects.toMatchObject({ code: 'STORAGE_FAILED' })
    expect(world.files()).toHaveLength(1)
  })

  it('scrubs, repairs and collects past an unreadable directory, and names it', async () => {
    using world = await startWorld({ metadata })
    await world.put('f', bytes)
    const hashes = world.files(['a'])
    await world.put('garbage', content(2, 3000))
    await world.run(world.on('a').delete('garbage'))
    world.damage('a', hashes.at(-1)!)
    const directory = `/blobs/${hashes[0]!.slice(0, 2)}`
    const allow = world.deny('a', directory)
    await expect(world.run(world.on('a').scrub())).rejects.toThrow(directory)
    await expect(world.collect(['a'])).rejects.toThrow(directory)
    allow()
    expect(world.files(['a'])).toEqual(hashes)
    expect(await world.run(world.on('a').scrub())).toEqual({ blocks: 6, damaged: 0 })
  })

  it('spreads over zones, replaces a lost zone, and drops the surplus when it returns', async () => {
    const hosts = ['x1', 'x2', 'y1', 'y2', 'z1', 'z2']
    using world = await startWorld({ hosts, metadata: ['x1'], blobs: { replaceAfterMs: 5000 } })
    await world.put('f', bytes)
    const before = world.files()
    for (const hash of before)
      expect(world.holders(hash).map((id) => id[0])).toEqual(['x', 'y', 'z'])
    for (const id of ['z1', 'z2']) world.crash(id)
    expect(await world.read('f')).toBe(sha256(bytes))
    await world.maintain()
    expect(await world.run(world.on('x1').health())).toMatchObject({
      blocks: 6,
      underReplicated: 6,
      unavailable: 0,
    })
    await world.collect()
    expect(await world.run(world.on('x1').health())).toMatchObject({ underReplicated: 0 })
    await world.start('z1', 'z2')
    await world.collect()
    expect(world.files()).toEqual(before)
  })

  it('acknowledges no block that is in only one zone', async () => {
    using world = await startWorld({
      hosts: ['x1', 'x2', 'y1'],
      blobs: { replicas: 2 },
      metadata: ['x1'],
    })
    world.crash('y1')
    await expect(world.put('f', 'x')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(await world.run(world.on('x1').removeHost('y1'))).toBe(true)
    await world.put('f', 'x')
  })

  it('knows a full quota by the number of its error', () => {
    const cause = Object.assign(new Error('unknown error'), { code: 'UNKNOWN', errno: -122 })
    expect(storageError(cause, '/blobs').code).toBe('NO_SPACE')
  })

  it('writes around a full disk, down to replicasMin', async () => {
    using world = await startWorld({
      hosts: ['a', 'b', 'c', 'd'],
      metadata,
      blobs: { replicasMin: 3 },
    })
    world.disk('d').freeBytes = 2000
    await world.put('f', bytes)
    expect(world.files(['a', 'b', 'c'])).toHaveLength(18)
    world.disk('c').freeBytes = 2000
    await expect(world.put('g', 'x')).rejects.toMatchObject({ code: 'NO_SPACE' })
    await world.reopen('a', { replicasMin: 2 })
    await world.put('g', 'x')
    await world.maintain()
    expect(await world.run(world.on('a').health())).toMatchObject({ blocks: 7, underReplicated: 1 })
  })

  it('drains a host of weight 0, but not in favour of a damaged replica', async () => {
    using world = await startWorld({ metadata, blobs: { replicas: 2 } })
    await world.put('f', bytes)
    const [drained, other] = world.holders(first) as [string, string]
    await world.reopen(drained, { weight: 0 })
    await world.maintain(world.ids.filter((id) => id !== drained))
    world.damage(other, first)
    await world.maintain([drained])
    expect(world.files([drained])).toEqual([first])
    await world.maintain([other, drained])
    expect(world.files([drained])).toEqual([])
    expect(await world.read('f', drained)).toBe(sha256(bytes))
    for (const id of world.ids) await world.reopen(id, { weight: 0 })
    await world.maintain()
    expect(world.files()).toHaveLength(12)
  })

  it.each(['overwrite', 'truncate', 'append'] as const)(
    'reads around damage and repairs it: %s',
    async (how) => {
      using world = await startWorld({ metadata, blobs: { maintainEveryMs: 3_600_000 } })
      await world.put('f', bytes)
      world.damage('a', first, how)
      expect(await world.read('f', 'a')).toBe(sha256(bytes))
      await world.pass(1000)
      expect(await world.run(world.on('a').scrub())).toEqual({ blocks: 6, damaged: 0 })
    },
  )

  it('finds damage that no read meets', async () => {
    const blobs = { replicas: 2, maintainEveryMs: 3_600_000, scrubBytesPerSecond: 1e6 }
    using world = await startWorld({ hosts: ['a', 'b'], metadata, blobs })
    await world.put('f', bytes)
    world.damage('b', first)
    await world.pass(65_000)
    expect(await world.run(world.on('b').scrub())).toEqual({ blocks: 6, damaged: 0 })
  })

  it('names a blob without an intact replica, serves none of it, and heals it by a new upload', async () => {
    using world = await startWorld({ metadata })
    await world.put('f', bytes)
    for (const id of world.ids) world.damage(id, first)
    expect(await world.run(world.on('a').scrub())).toEqual({ blocks: 6, damaged: 1 })
    const { body } = (await world.run(world.on('a').get('f')))!
    await expect(world.run(body.getReader().read())).rejects.toMatchObject({ code: 'UNAVAILABLE' })
    expect(await world.run(world.on('a').health())).toMatchObject({
      unavailable: 1,
      unavailableNames: ['f'],
    })
    expect(await world.run(world.on('a').maintain())).toEqual({ copied: 0, missing: 1, deleted: 0 })
    await world.put('g', bytes)
    expect(await world.read('f')).toBe(sha256(bytes))
  })

  it('leaves nothing unsynced when it acknowledges, even a block that a crashed process wrote', async () => {
    using world = await startWorld({ hosts: ['a'], blobs: { replicas: 1 } })
    await world.put('f', bytes)
    expect(world.disk('a').effects).toHaveLength(0)
    const sync = world.hold('a', /^syncDirectory \/blobs\/../)
    void world.on('a').put('g', 'x')
    await sync.reached()
    world.crash('a', false)
    sync.release()
    await world.start('a')
    expect(world.disk('a').effects).not.toHaveLength(0)
    await world.put('g', 'x')
    expect(world.disk('a').effects).toHaveLength(0)
  })
})
