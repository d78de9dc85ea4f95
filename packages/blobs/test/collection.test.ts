// Garbage collection against uploads, readers and other collectors, each held at the worst moment.
import { PassThrough } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { content, digestOf, sha256 } from './support/content.ts'
import { LEASE_MS, startWorld } from './support/world.ts'

const pair = { hosts: ['a', 'b'], metadata: ['a'], blobs: { replicas: 2 } }

describe('garbage collection', () => {
  it('keeps a shared block until its last blob is deleted', async () => {
    using world = await startWorld(pair)
    await world.put('f', content(1, 1100))
    await world.put('g', content(1, 1200))
    expect(world.files(['a'])).toHaveLength(3)
    await world.run(world.on('a').delete('f'))
    await world.collect()
    expect(world.files(['a'])).toHaveLength(2)
    expect(await world.read('g')).toBe(sha256(content(1, 1200)))
  })

  it('spares an upload that takes many leases', async () => {
    using world = await startWorld(pair)
    const bytes = content(1, 3000)
    const body = new PassThrough()
    const put = world.on('a').put('f', body)
    body.write(bytes.subarray(0, 2100))
    for (let round = 0; round < 3; round++) await world.collect()
    expect(await world.read('f')).toBeUndefined()
    body.end(bytes.subarray(2100))
    await world.run(put)
    expect(await world.read('f')).toBe(sha256(bytes))
  })

  it('fences an upload whose host stalls just before the commit', async () => {
    using world = await startWorld(pair)
    const commit = world.hold('a', /^compareAndSet .*"blob"/)
    const put = world.on('a').put('f', 'x')
    await commit.reached()
    const renewals = world.hold('a', /lease/)
    await world.collect()
    expect(world.files()).toEqual([])
    commit.release()
    renewals.release()
    await expect(world.run(put)).rejects.toMatchObject({ code: 'SESSION_EXPIRED' })
    expect(await world.read('f')).toBeUndefined()
  })

  it('spares a pending upload whose lease expires during the pass', async () => {
    using world = await startWorld(pair)
    const commit = world.hold('a', /^compareAndSet .*"blob"/)
    const put = world.on('a').put('f', 'x')
    await commit.reached()
    const renewals = world.hold('a', /lease/)
    const collector = world.hold('b', /^scanned .*name/)
    const pass = world.on('b').maintain()
    await world.pass(2 * LEASE_MS)
    collector.release()
    await world.run(pass)
    commit.release()
    renewals.release()
    await world.run(put)
    expect(await world.read('f')).toBe(sha256('x'))
  })

  it.each([
    ['the scan of all references', /^scanned .*ref\/$/, 1],
    ['the check of its own references', /^scanned .*ref\/./, 0],
  ])('keeps garbage that is uploaded again after %s', async (_, step, skipped) => {
    using world = await startWorld(pair)
    await world.put('f', 'x')
    await world.run(world.on('a').delete('f'))
    await world.collect(['a'])
    let seen = 0
    world.onStep = async (_host, name) => {
      if (step.test(name) && seen++ === skipped) await world.on('a').put('g', 'x')
    }
    await world.maintain(['b'])
    expect(world.holders(sha256('x'))).toEqual(['a', 'b'])
  })

  it('keeps a replaced version for an active reader, and fails an idle one', async () => {
    using world = await startWorld(pair)
    const bytes = content(1, 4096)
    await world.put('f', bytes)
    await world.collect()
    const active = (await world.run(world.on('b').get('f')))!.body.getReader()
    const idle = (await world.run(world.on('b').get('f')))!.body
    await world.put('f', 'new')
    const chunks: Uint8Array[] = []
    while (Buffer.concat(chunks).length < bytes.length) {
      await world.pass(LEASE_MS / 4)
      await world.maintain()
      chunks.push((await world.run(active.read())).value!)
    }
    expect(await digestOf(chunks)).toBe(sha256(bytes))
    await world.collect()
    await expect(world.run(digestOf(idle))).rejects.toMatchObject({ code: 'COMPACTED' })
  })

  it('keeps a replica when two hosts each take the other for its owner', async () => {
    using world = await startWorld({ ...pair, blobs: { replicas: 1 } })
    const prefer = async (owner: string): Promise<void> => {
      const record = JSON.parse(
        (await world.run(world.kv().get('blobs/default/store')))!.text(),
      ) as object
      const hosts = world.ids.map((id) => ({ id, weight: Number(id === owner) }))
      const asBlobStore: object = { [Symbol.for('quorate.writesBlobMetadata')]: true }
      await world.run(
        world.kv().put('blobs/default/store', JSON.stringify({ ...record, hosts }), asBlobStore),
      )
    }
    const held = []
    for (const [id, other] of [
      ['a', 'b'],
      ['b', 'a'],
    ] as const) {
      await prefer(other)
      await world.put('f', 'x')
      const gate = world.hold(id, /^list/)
      held.push({ gate, pass: world.on(id).maintain() })
      await gate.reached()
    }
    expect(world.files()).toHaveLength(2)
    const confirmations = world.ids.map((id) => world.hold(id, /^syncDirectory/))
    for (const { gate } of held) gate.release()
    await world.pass(200)
    for (const gate of confirmations) gate.release()
    await world.run(Promise.all(held.map(({ pass }) => pass)))
    expect(await world.read('f')).toBe(sha256('x'))
  })
})
