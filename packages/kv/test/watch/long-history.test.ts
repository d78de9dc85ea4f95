// A watch that was away for hours goes on where it was, as long as the history fits its bytes: also after all
// hosts were restarted.
import { createRandom, decodeUtf8 } from '@quorate/core'
import { testCluster } from '@quorate/test-support/kv/cluster'
import { eventually } from '@quorate/test-support/time/eventually'
import { describe, expect, test } from 'vitest'
import type { Change } from '../../src/machine/change.ts'
import { changeHistory } from '../../src/machine/history.ts'
import type { History } from '../../src/machine/history.ts'
import { shardMachine } from '../../src/machine/shard-machine.ts'
import { Log, add, inChunks, put, remove, snapshotBytes } from '../support/machine.ts'

const MIB = 1_048_576

function changesOf(count: number, seed: number): (readonly Change[])[] {
  const random = createRandom(seed)
  let revision = 0
  return Array.from({ length: count }, () => {
    revision += 1 + random.below(3)
    return Array.from({ length: 1 + random.below(3) }, (_, at): Change => {
      const key = `k${random.below(100)}/${at}`
      const value = random.below(4) === 0 ? undefined : new Uint8Array(random.below(200)).fill(at)
      if (random.below(50) === 0)
        return { revision, key: '', value: undefined, handover: { from: 7 } }
      const before = { version: revision, value: new Uint8Array(random.below(100)).fill(1) }
      return { revision, key, value, before: random.below(3) === 0 ? undefined : before }
    })
  })
}

function after(history: History, revision: number): Change[] {
  const found: Change[] = []
  history.read(revision, (changes) => found.push(...changes) > 0)
  return found
}

/** Changes as text, which is compared much sooner. */
function shown(changes: readonly Change[]): string {
  const text = (bytes: Uint8Array | undefined): string => String(bytes && decodeUtf8(bytes))
  return changes
    .map(({ revision, key, value, before, handover }) =>
      [
        revision,
        key,
        text(value),
        before?.version,
        text(before?.value),
        JSON.stringify(handover),
      ].join(),
    )
    .join('\n')
}

describe('a long history', () => {
  test('has every change as it was, until its bytes are used up', () => {
    const groups = changesOf(3_000, 1)
    const history = changeHistory({ changesMax: Infinity, bytesMax: 64 * MIB })
    for (const group of groups) history.add(group)
    expect([history.compacted, history.bare]).toEqual([0, 0])
    for (const at of [0, 1_000, 2_000, 2_999]) {
      const revision = groups[at]?.[0]?.revision as number
      expect(shown(after(history, revision))).toBe(shown(groups.slice(at + 1).flat()))
    }
  })

  test('drops the oldest pages, and before that what keys held before', () => {
    const limits = { changesMax: Infinity, bytesMax: 2 * MIB }
    const history = changeHistory(limits)
    const value = new Uint8Array(1_000)
    const before = { version: 1, value: new Uint8Array(4_000) }
    for (let revision = 1; revision <= 1_500; revision++) {
      history.add([{ revision, key: 'k', value, before }])
    }
    expect(history.compacted).toBe(0)
    expect(history.bare).toBeGreaterThan(0)
    const whole = after(history, history.bare)
    expect(whole.every((change) => change.before !== undefined)).toBe(true)
    expect(whole.length * 4_000).toBeGreaterThan(MIB)
    for (let revision = 1_501; revision <= 5_000; revision++) {
      history.add([{ revision, key: 'k', value, before }])
    }
    const held = after(history, history.compacted)
    expect(held.map(({ revision }) => revision)).toEqual(
      Array.from({ length: 5_000 - history.compacted }, (_, at) => history.compacted + 1 + at),
    )
    expect(held.length * 1_000).toBeLessThan(limits.bytesMax)
    expect(held.length * 1_000).toBeGreaterThan(limits.bytesMax * 0.9)
  })

  test.each([
    { command: 'removes', hasValue: false, compacted: 0 },
    { command: 'touches', hasValue: true, compacted: 2_001 },
  ])('copies no values where one command $command more than it holds', (expected) => {
    const history = changeHistory({ changesMax: Infinity, bytesMax: 4 * MIB })
    const small = { version: 1, value: new Uint8Array(10) }
    const change = { key: 'k', value: small.value, before: small }
    for (let revision = 1; revision <= 2_000; revision++) history.add([{ ...change, revision }])
    const huge = {
      length: MIB,
      get 0() {
        return expect.unreachable('a value is copied')
      },
    } as unknown as Uint8Array
    const value = expected.hasValue ? huge : undefined
    const before = { version: 1, value: huge }
    history.add(
      Array.from({ length: 4_096 }, (_, n) => ({ revision: 2_001, key: `${n}`, value, before })),
    )
    history.add([{ ...change, revision: 2_002 }])
    expect([history.compacted, history.bare]).toEqual([expected.compacted, 2_001])
    expect(after(history, history.compacted).length).toBe(expected.hasValue ? 1 : 6_097)
    expect(after(history, history.bare)).toEqual([{ ...change, revision: 2_002 }])
  })

  test('is in the snapshots that have it, and refused there where it is out of order', async () => {
    const log = new Log(shardMachine({ shard: 0, savesHistory: true }))
    const session = log.open()
    for (let seq = 1; seq <= 1_500; seq++) {
      log.run(session, seq, [put(`k${seq % 7}`, `${seq}`), add('n', 1), remove('gone')])
    }
    const image = await snapshotBytes(log.machine)
    const restored = shardMachine({ shard: 0, savesHistory: true })
    await restored.restore(inChunks(image, 10_000))
    const plain = after(log.machine.history, 0).map((change) => ({ ...change, before: undefined }))
    expect(after(restored.history, 0)).toEqual(plain)
    expect(restored.history.bare).toBeGreaterThan(1_499)
    // It goes on there, and so do its own snapshots.
    const next = new Log(restored)
    next.payloads.push(...log.payloads)
    for (let seq = 1_501; seq <= 3_000; seq++) next.run(session, seq, [put('k', `${seq}`)])
    const again = shardMachine({ shard: 0 })
    await again.restore(inChunks(await snapshotBytes(restored), 10_000))
    expect(after(again.history, 0).length).toBe(plain.length + 1_500)

    const blocks: Uint8Array[] = []
    for (const block of log.machine.snapshot() as Iterable<Uint8Array>) blocks.push(block)
    const [older, newer] = [blocks.at(-3), blocks.at(-2)] as [Uint8Array, Uint8Array]
    const exchanged = [...blocks.slice(0, -3), newer, older, ...blocks.slice(-1)]
    const bytes = Uint8Array.from(exchanged.flatMap((block) => [...block]))
    await expect(again.restore(inChunks(bytes, 10_000))).rejects.toMatchObject({
      code: 'MALFORMED',
    })
  })

  test('lets a watch resume after all hosts were restarted from snapshots', async () => {
    const history = { bytesMax: 8 * MIB }
    const cluster = await testCluster({ shards: 1, kv: { history, snapshots: { keepEntries: 0 } } })
    try {
      const end = new AbortController()
      const token = await new Promise<string>((resolve) => {
        const watch = cluster.kv('a').watch({ onStart: resolve, signal: end.signal })
        void watch[Symbol.asyncIterator]().next()
      })
      end.abort()
      await cluster.kv('a').put('early', 'v')
      // More than one poll looks at.
      for (let batch = 0; batch < 5; batch++) {
        const keys = Array.from({ length: 4_000 }, (_, n) => `other/${n}`)
        await cluster.kv('a').batch(keys.map((key) => ({ type: 'put', key, value: `${batch}` })))
      }
      await cluster.kv('a').put('early/late', 'v')
      const hosts = [...cluster.ids]
      for (const id of hosts) {
        await eventually(async () => cluster.kv(id).get('early/late', { consistency: 'local' }))
        await cluster.kv(id).replica(0)?.takeSnapshot()
      }
      for (const id of hosts) await cluster.kill(id)
      await Promise.all(hosts.map((id) => cluster.start(id)))
      const seen: string[] = []
      for await (const event of cluster.kv('b').watch({ after: token, prefix: 'early' })) {
        seen.push(event.keyText())
        if (seen.length === 2) break
      }
      expect(seen).toEqual(['early', 'early/late'])
    } finally {
      await cluster.close()
    }
  })
})
