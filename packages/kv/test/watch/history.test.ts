// What a replica remembers for watches: bounded, in whole commands, and honest about its beginning.
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, test } from 'vitest'
import { changeHistory } from '../../src/machine/history.ts'
import type { Change } from '../../src/machine/change.ts'

const group = (revision: number, count = 1): Change[] =>
  Array.from({ length: count }, (_, at) => ({ revision, key: `k${at}`, value: new Uint8Array(10) }))

function revisions(history: ReturnType<typeof changeHistory>, after: number): number[] {
  const found: number[] = []
  history.read(after, (changes) => {
    for (const change of changes) found.push(change.revision)
    return true
  })
  return found
}

describe('history', () => {
  test('shows what came after a revision, once', () => {
    const history = changeHistory({ changesMax: 100, bytesMax: 100_000 })
    for (const revision of [2, 3, 7]) history.add(group(revision, 2))
    expect(revisions(history, 0)).toEqual([2, 2, 3, 3, 7, 7])
    expect(revisions(history, 2)).toEqual([3, 3, 7, 7])
    expect(revisions(history, 6)).toEqual([7, 7])
    expect(revisions(history, 7)).toEqual([])
    expect(revisions(history, 99)).toEqual([])
  })

  test('forgets the oldest commands, whole, and says from where it holds', () => {
    const history = changeHistory({ changesMax: 5, bytesMax: 100_000 })
    for (let revision = 1; revision <= 3; revision++) history.add(group(revision, 2))
    expect(history.compacted).toBe(1)
    expect(revisions(history, 1)).toEqual([2, 2, 3, 3])
    history.add(group(9, 6))
    expect(history.compacted).toBe(9)
    expect(revisions(history, 9)).toEqual([])
  })

  test('is bounded in bytes', () => {
    const history = changeHistory({ changesMax: 1_000_000, bytesMax: 1_000 })
    for (let revision = 1; revision <= 5_000; revision++) history.add(group(revision))
    expect(revisions(history, history.compacted).length).toBe(13)
  })

  test('holds no more of what was removed than of what was written', () => {
    const history = changeHistory({ changesMax: 1_000_000, bytesMax: 10_000 })
    for (let revision = 1; revision <= 100; revision++) {
      const before = { version: 1, value: new Uint8Array(1_000) }
      history.add([{ revision, key: 'k', value: undefined, before }])
    }
    const held: Change[] = []
    history.read(0, (changes) => held.push(...changes) > 0)
    expect(held.length).toBe(100)
    expect(held.filter(({ before }) => before !== undefined).length).toBe(10)
    expect([history.compacted, history.bare]).toEqual([0, 90])
  })

  test.each([
    { changesMax: 4, bytesMax: 9_999 },
    { changesMax: 99, bytesMax: 4 * 76 },
  ])('is full with exactly %j', (limits) => {
    const history = changeHistory(limits)
    for (let revision = 1; revision <= 5; revision++) history.add(group(revision))
    expect([history.compacted, history.bare]).toEqual([1, 1])
  })

  test('is bounded in changes where it is long, too', () => {
    const history = changeHistory({ changesMax: 3_000, bytesMax: 4_194_304 })
    for (let revision = 1; revision <= 6_000; revision++) history.add(group(revision))
    const held = revisions(history, history.compacted).length
    // It drops whole pages.
    expect([held > 2_000, held <= 3_000, held + history.compacted]).toEqual([true, true, 6_000])
  })

  test('begins anew at a snapshot', () => {
    const history = changeHistory({ changesMax: 5, bytesMax: 100_000 })
    history.add(group(1))
    history.reset(10)
    expect(history.compacted).toBe(10)
    expect(revisions(history, 0)).toEqual([])
    history.add(group(11))
    expect(revisions(history, 10)).toEqual([11])
  })

  test('a watch goes on where one command removes more than the history holds', async () => {
    const cluster = await testCluster({ shards: 1, kv: { history: { bytesMax: 10_000 } } })
    const kv = cluster.kv('a')
    const keys = Array.from({ length: 20 }, (_, n) => `k${n + 10}`)
    for (const key of keys) await kv.put(key, 'v'.repeat(1_000))
    const stop = new AbortController()
    const removed: string[] = []
    let isBegun = false
    const onStart = (): void => void (isBegun = true)
    const reading = (async () => {
      for await (const event of kv.watch({ signal: stop.signal, onStart })) {
        removed.push(event.keyText())
        if (removed.length === keys.length) stop.abort()
      }
    })()
    await eventually(() => isBegun)
    await kv.batch(keys.map((key) => ({ type: 'delete', key })))
    await reading
    expect(removed).toEqual(keys)
    await cluster.close()
  })

  test('a watch that resumes before it is told so, and one that resumes in it goes on', async () => {
    const cluster = await testCluster({ shards: 1, kv: { history: { changesMax: 10 } } })
    const kv = cluster.kv('a')
    const tokens: string[] = []
    const stop = new AbortController()
    const watch = kv.watch({ signal: stop.signal, onStart: (token) => tokens.push(token) })
    const reading = (async () => {
      for await (const event of watch) {
        if (event.token !== undefined) tokens.push(event.token)
        if (event.keyText() === 'k29') stop.abort()
      }
    })()
    await eventually(() => tokens.length !== 0)
    for (let n = 0; n < 30; n++) await kv.put(`k${n}`, 'v')
    await reading
    const early = kv.watch({ after: tokens[0] as string })[Symbol.asyncIterator]()
    await expect(early.next()).rejects.toMatchObject({ code: 'COMPACTED' })
    const late = kv.watch({ after: tokens[25] as string })[Symbol.asyncIterator]()
    const { value } = (await late.next()) as { value: { keyText(): string } }
    expect(value.keyText()).toBe('k25')
    await late.return?.()
    await cluster.close()
  })
})

test('a watch that keeps up gets every change once, and its values outlast their page', () => {
  const history = changeHistory({ changesMax: Infinity, bytesMax: 4_194_304 })
  const [added, seen]: [Change[], Change[]] = [[], []]
  for (let revision = 1; revision <= 700; revision++) {
    const value = new Uint8Array(revision === 400 ? 70_000 : 10).fill(revision)
    added.push({ revision, key: 'k', value })
    history.add(added.slice(-1))
    if (revision % 7 === 0) history.read(revision - 7, (changes) => seen.push(...changes) > 0)
  }
  expect(seen).toEqual(added)
})
