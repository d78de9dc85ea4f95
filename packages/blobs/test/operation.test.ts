// Mistakes and procedures of an operator that must not lose blocks.
import { PassThrough } from 'node:stream'
import { describe, expect, it } from 'vitest'
import { leaveObjections } from '@quorate/runtime/internal'
import { content, sha256 } from './support/content.ts'
import { startWorld } from './support/world.ts'

describe('a new directory that two stores open at once', () => {
  it.each([/^get .*first/, /^write/, /^rename/])('goes to one at most: %s', async (step) => {
    using world = await startWorld({ hosts: ['a'], blobs: { replicas: 1 } })
    const open = (name: string): Promise<unknown> =>
      world.open('a', { name, directory: '/new' }).then(
        () => 'opened',
        (error: { code: string }) => error.code,
      )
    const gate = world.hold('a', step)
    const first = open('first')
    await gate.reached()
    world.onStep = () => {}
    const second = await world.run(open('second'))
    gate.release()
    expect(new Set([await world.run(first), second])).toEqual(
      new Set(['opened', 'CLUSTER_MISMATCH']),
    )
    expect(world.disk('a').readdir('/new').toSorted()).toEqual(['EPOCH', 'IDENTITY'])
  })
})

describe('a host that is retired during an upload', () => {
  it.each(['before', 'after'])('loses no block sent %s it got weight 0', async (when) => {
    using world = await startWorld({ hosts: ['a', 'b'], metadata: ['a'], blobs: { replicas: 1 } })
    const bytes = content(1, 12 * 1024)
    const body = new PassThrough()
    const put = world.on('a').put('f', body)
    const blocksOfB = async (): Promise<number | undefined> =>
      (await world.run(world.on('b').health())).hosts[1]?.blocks
    const early = when === 'before' ? bytes.length : 1024
    body.write(bytes.subarray(0, early))
    await world.pass(2000)
    await world.reopen('b', { weight: 0 })
    const held = world.files(['b'])
    body.write(bytes.subarray(early))
    await world.pass(2000)
    expect(world.files(['b'])).toEqual(held)
    expect(await blocksOfB()).toBe(held.length)
    await world.maintain()
    expect(await blocksOfB()).toBe(0)
    world.crash('b')
    body.end()
    await world.run(put)
    expect(await world.read('f')).toBe(sha256(bytes))
  })
})

describe('a put that is interrupted once its commit is sent', () => {
  it.each(['abort', 'close'])('reports an unknown outcome: %s', async (how) => {
    using world = await startWorld({ hosts: ['a', 'b'], metadata: ['b'], blobs: { replicas: 1 } })
    const stop = new AbortController()
    world.onStep = (_, step) => {
      if (!step.includes('"blob"')) return
      world.onStep = () => {}
      world.sim.after(0.01, () => (how === 'abort' ? stop.abort() : void world.on('a').close()))
    }
    await expect(world.put('f', 'x', { signal: stop.signal })).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
    })
    await world.pass(1000)
    expect(await world.run(world.on('b').stat('f'))).toMatchObject({ sha256: sha256('x') })
  })
})

describe('an owner whose disk hangs', () => {
  it('delays a pass by one timeout, however many replicas are surplus', async () => {
    using world = await startWorld({ hosts: ['a', 'b'], metadata: ['a'], blobs: { replicas: 1 } })
    await world.put('f', content(1, 12 * 1024))
    const before = world.files(['b'])
    await world.reopen('b', { weight: 0 })
    let requests = 0
    world.onStep = async (host, step) => {
      if (host === 'a' && step === 'read') await new Promise(() => requests++)
    }
    await world.maintain(['b'])
    expect(requests).toBe(1)
    expect(world.files(['b'])).toEqual(before)
  })
})

it('a stopped blob host may leave the cluster only after removeHost', async () => {
  using world = await startWorld({ hosts: ['a', 'b'], metadata: ['a'], blobs: { replicas: 1 } })
  world.crash('b')
  const objections = (): Promise<string[]> => world.run(leaveObjections(world.hostOf('a'), 'b'))
  expect(await objections()).toEqual([expect.stringContaining("removeHost('b')")])
  await world.run(world.on('a').removeHost('b'))
  expect(await objections()).toEqual([])
})
