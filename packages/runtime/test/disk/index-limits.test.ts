// Index entries count as growth, and neither a command nor a build can take unlimited memory for them.
import { QuorateError } from '@quorate/core'
import { expect, test } from 'vitest'
import { Batch } from '../../src/program/batches/batch.ts'
import { programOf } from '../../src/program/program.ts'
import type { Program } from '../../src/program/program.ts'
import type { ProgramMachine } from '../../src/program/state/machine.ts'
import { indexRangeOf } from '../../src/program/store/indexes/index-entries.ts'
import { TwinShards, builderOf } from './twin-shards.ts'

type Post = { author: { name: string }; tags: number[]; likes: number }
type Self = { delete(): void; call(key: string): { tag(count: number): void } }

const BY_TAG = ['author.name', 'tags[]']
const tagsOf = (count: number): number[] => Array.from({ length: count }, (_, at) => at)
const commands = {
  tag: (post: Post, count: number) => void (post.tags = tagsOf(count)),
  push: (post: Post) => post.tags.push(post.tags.length),
  cut: (post: Post, length: number) => void (post.tags.length = length),
  sign: (post: Post, name: string) => void (post.author.name = name),
  like: (post: Post) => ++post.likes,
  remove(this: Self) {
    this.delete()
  },
  tagOthers(this: Self, _post: Post, records: number, count: number) {
    try {
      for (let at = 0; at < records; at++) this.call(`other-${at}`).tag(count)
    } catch {
      // A limit must fail the command nevertheless.
    }
  },
}
const plain: Program = {
  ...programOf({ initial: { author: { name: '' }, tags: [], likes: 0 }, commands }, 'perKey'),
  hasContext: true,
  tagOf: () => 'tag',
  allowCall: () => true,
}
const indexed: Program = { ...plain, indexes: { byTag: BY_TAG } }
const USER = { user: 'ada', bytesMax: 100_000 }

async function open(program: Program, caller: object = {}) {
  const twins = await TwinShards.of(program, 1)
  const opened = await twins.batch((batch) => batch.run({ type: 'open', nonce: 1, ...caller }))
  const session = (JSON.parse(opened) as { value: string }).value
  let seq = 0
  const request = (key: string, name: string, ...args: unknown[]) =>
    ({ type: 'call', session, seq: ++seq, floor: seq, key, name, args, ...caller }) as const
  function call(...given: Parameters<typeof request>): Promise<string> {
    const sent = request(...given)
    return twins.batch((batch) => batch.run(sent))
  }
  return { twins, request, call }
}

async function countOf({ records }: ProgramMachine): Promise<number | 'building'> {
  const range = indexRangeOf(BY_TAG, { 'author.name': '', 'tags[]': 0 })
  const page = await records.indexes.list({ ...range, reverse: false, limit: 1_000 })
  return page === 'building' ? page : page.keys.length
}

async function runUntilPause(machine: ProgramMachine): Promise<void> {
  const builder = builderOf(machine)
  while (builder.dueInMs() === 0) if ((await builder.step()) > 0) return
}

test('the quota refuses the command whose entries take a batch beyond it', async () => {
  const { twins, request } = await open(indexed)
  const checkGrowth = (bytes: number): void => {
    if (bytes > 200_000) throw new QuorateError('NO_SPACE', 'full')
  }
  const batch = new Batch({ machine: twins.memory, checkGrowth }, 0)
  const responses = ['a', 'b', 'c'].map((key) => batch.run(request(key, 'tag', 1_000)))
  batch.undo()
  expect(responses).toEqual(['{}', '{}', expect.stringContaining('NO_SPACE')])
})

test('a user is charged for entries, and gets the bytes back even after the index is dropped', async () => {
  const { twins, call } = await open(indexed, USER)
  const charged = (): number => twins.equal(({ callers }) => callers.bytesOf('ada'))
  await call('a', 'tag', 500)
  const before = charged()
  expect(before).toBeGreaterThan(twins.memory.records.indexes.bytes)
  expect(await call('a', 'sign', 'x'.repeat(200))).toContain('a user is limited')
  await call('a', 'push')
  expect(charged()).toBeGreaterThan(before + 64)
  await call('a', 'cut', 500)
  expect(charged()).toBe(before)
  await twins.restart(plain)
  await call('a', 'remove')
  expect(charged()).toBe(0)
})

test('a command or an import cannot make a record too large for an index', async () => {
  const { twins, request, call } = await open(indexed)
  const TOO_LARGE = /LIMIT_EXCEEDED/
  expect(await call('a', 'tag', 20_000)).toMatch(TOO_LARGE)
  expect(await call('a', 'tagOthers', 1, 20_000)).toMatch(TOO_LARGE)
  expect(await call('a', 'tag', 10_000)).toBe('{}')
  expect(await call('a', 'sign', 'é'.repeat(20))).toMatch(TOO_LARGE)
  const documents = [{ key: 'b', state: { tags: tagsOf(20_000) } }]
  const batch = new Batch({ machine: twins.memory }, 0)
  expect(() => batch.run({ type: 'write', documents, overwrite: true })).toThrow('record "b"')
  expect(batch.run(request('a', 'tagOthers', 100, 10_000))).toContain('a command must change')
  batch.undo()
  expect(await countOf(twins.memory)).toBe(1)
})

test('a slow write stops early only if its sender repeats the rest', async () => {
  const { twins } = await open(indexed)
  const documents = ['a', 'b', 'c', 'd'].map((key) => ({ key, state: { tags: [] } }))
  const counts = [true, false].map((resendsRest) => {
    let nowMs = 0
    const host = { clock: { now: () => (nowMs += 15) } }
    const batch = new Batch({ machine: twins.memory, host }, 0)
    const response = batch.run({ type: 'write', documents, overwrite: true, resendsRest })
    batch.undo()
    return (JSON.parse(response) as { outcomes: unknown[] }).outcomes.length
  })
  expect(counts).toEqual([2, 4])
})

test('two writes of one batch cannot give two records the same task', async () => {
  const { twins } = await open(plain)
  const timers = { mail: { name: 'mail', args: { length: 0 }, task: { idempotencyKey: 'once' } } }
  const batch = new Batch({ machine: twins.memory }, 0)
  const responses = ['a', 'b', 'a'].map((key) =>
    batch.run({ type: 'write', documents: [{ key, state: {}, timers } as never], overwrite: true }),
  )
  batch.undo()
  expect(responses.map((response) => response.includes('the same task'))).toEqual([
    false,
    true,
    false,
  ])
})

test('short requests that change many entries fill a batch, and others do not', async () => {
  const { twins, request } = await open(indexed)
  const batch = new Batch({ machine: twins.memory }, 0)
  const keys = tagsOf(20).map((at) => `post-${at}`)
  for (const key of keys) batch.run(request(key, 'tag', 10_000))
  const lengthOf = (name: string): number => {
    const { length } = batch
    batch.run(request('post-0', name, 'ada'))
    return batch.length - length
  }
  expect(lengthOf('like')).toBeLessThan(1_000)
  expect(lengthOf('sign')).toBeGreaterThan(100_000)
  const documents = keys.map((key) => ({ key, state: null }))
  const deletion = batch.run({ type: 'write', documents, overwrite: true, resendsRest: true })
  batch.undo()
  expect(JSON.parse(deletion)).toMatchObject({ outcomes: ['deleted'] })
})

test('an index waits while a record that another definition has admitted is too large', async () => {
  const { twins, call } = await open(plain)
  await call('a', 'tag', 20_000)
  await twins.restart(indexed)
  const expectPause = async (): Promise<void> => {
    for (const machine of [twins.memory, twins.disk]) {
      await runUntilPause(machine)
      const { indexes } = machine.records
      expect([await countOf(machine), indexes.waitsFor]).toEqual(['building', 'smaller records'])
      expect(indexes.sizeOf(BY_TAG)[2]).toBeLessThan(1)
      expect(indexes.bytes).toBeLessThan(1_000)
    }
  }
  await expectPause()
  expect(await call('a', 'like')).toBe('{"value":1}')
  await call('a', 'cut', 2)
  await twins.build()
  expect([await countOf(twins.memory), await countOf(twins.disk)]).toEqual([1, 1])

  const step = ['set', ['state', 'a', 'state'], 'tags', tagsOf(20_000)]
  const { revision } = twins.memory.requireLedger()
  await twins.append({ type: 'page', base: revision }, `${JSON.stringify([step])}\n`)
  await expectPause()
  await call('a', 'remove')
  await twins.build()
  expect([await countOf(twins.memory), await countOf(twins.disk)]).toEqual([0, 0])
})

test('a record that is too large for one index does not hold up the others', async () => {
  const { twins, call } = await open(plain)
  await call('a', 'tag', 20_000)
  for (const at of tagsOf(600)) await call(`post-${at}`, 'tag', 1)
  await twins.restart({ ...plain, indexes: { byTag: BY_TAG, byLikes: ['likes'] } })
  for (const machine of [twins.memory, twins.disk]) {
    await runUntilPause(machine)
    expect(machine.records.indexes.sizeOf(['likes'])).toEqual([601, expect.any(Number), 1])
    expect(await countOf(machine)).toBe('building')
  }
  await call('a', 'cut', 2)
  await twins.build()
  expect([await countOf(twins.memory), await countOf(twins.disk)]).toEqual([601, 601])
})

test('a command that removes entries leaves an index complete while the memory is full', async () => {
  const { twins, call } = await open(indexed)
  await call('a', 'tag', 100)
  twins.memory.hasIndexRoom = () => false
  await call('a', 'cut', 5)
  expect(await countOf(twins.memory)).toBe(1)
})

test('neither a build nor a command adds entries while the memory is full', async () => {
  const { twins, call } = await open(plain)
  const keys = tagsOf(10).map((at) => `post-${at}`)
  for (const key of keys) await call(key, 'tag', 100)
  await twins.restart(indexed)
  const { memory } = twins
  const { indexes } = memory.records
  memory.hasIndexRoom = () => indexes.bytes < 10_000
  await runUntilPause(memory)
  for (const key of keys) await call(key, 'push')
  expect([await countOf(memory), indexes.waitsFor]).toEqual(['building', 'memory'])
  expect(indexes.bytes).toBeLessThan(20_000)
  memory.hasIndexRoom = () => true
  await twins.build()
  expect([await countOf(memory), indexes.sizeOf(BY_TAG)[0]]).toEqual([10, 1_010])
})
