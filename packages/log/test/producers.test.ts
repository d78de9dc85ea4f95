// The eviction of idle named producers: retries, limits, stored versions and backups.
import { Readable } from 'node:stream'
import { crashFs } from '@quorate/sim'
import { all } from '@quorate/test-support/log/records'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { expect, it } from 'vitest'
import { topicSettings } from '../src/checks.ts'
import { loadDocument } from '../src/disk/files.ts'
import { PartitionMachine } from '../src/disk/partition-machine.ts'
import type { PartitionCommand } from '../src/disk/partition-state.ts'
import { PartitionState } from '../src/disk/partition-state.ts'
import { contentOf } from '../src/wire/batch.ts'
import { EMPTY, pack, unpack } from '../src/wire/message.ts'
import { readRequest } from '../src/wire/requests.ts'
import { simulated } from './support/sim-log.ts'

const MAX = 4_096
const DAY_MS = 86_400_000
const address = { topic: 1, partition: 0 }

/** Returns the offset or the error code. */
function apply(state: PartitionState, head: PartitionCommand): unknown {
  const reply = state.apply(state.index + 1, { head, body: EMPTY }, [])
  const { offset, error } = unpack<{ offset?: number; error?: { code: string } }>(reply).head
  return error?.code ?? offset
}

function append(state: PartitionState, id: number, sequence = 1, timeMs = 0): unknown {
  const producer = `${id}`.padEnd(64, '-')
  return apply(state, {
    op: 'append',
    ...address,
    producer,
    named: true,
    sequence,
    since: 0,
    count: 1,
    timeMs,
  })
}

function filled(producers: number, sequence = 1): PartitionState {
  const state = new PartitionState()
  if (producers > MAX) apply(state, { op: 'enableEviction' })
  for (let id = 0; id < producers; id++) append(state, id, sequence)
  return state
}

it('a log without the command keeps its results, and then the producer idle longest is evicted', () => {
  const state = filled(MAX)
  expect(append(state, MAX)).toBe('LIMIT_EXCEEDED')
  apply(state, { op: 'enableEviction' })
  expect([append(state, 0, 2), append(state, MAX), append(state, 0, 2)]).toEqual([
    MAX,
    MAX + 1,
    MAX,
  ])
  apply(state, { op: 'enableEviction' })
  expect([0, 1, 2, 2].map((sequence) => append(state, 1, sequence))).toEqual([
    'CONFLICT',
    'COMPACTED',
    MAX + 2,
    MAX + 2,
  ])
})

it('new producers are refused rather than forgetting an evicted producer within a day', () => {
  const state = new PartitionState(filled(3 * MAX).save())
  expect(append(state, 3 * MAX, 1, DAY_MS - 1)).toBe('LIMIT_EXCEEDED')
  expect([append(state, 0), append(state, 0, 2)]).toEqual(['COMPACTED', 3 * MAX])
  expect([append(state, 3 * MAX, 1, DAY_MS), append(state, MAX)]).toEqual([
    3 * MAX + 1,
    'COMPACTED',
  ])
})

it('the largest state fits into one request of a restore', () => {
  const large = Number.MAX_SAFE_INTEGER
  const { producers, evictions } = filled(3 * MAX, large).save()
  const state = {
    evictions,
    producers: producers.map(([id]) => [id, { sequence: large, offset: large, checksum: 2 ** 32 }]),
    committed: Array(1_024).fill(['g'.repeat(64), large]),
  }
  expect(readRequest(pack({ op: 'import', ...address, state })).head.op).toBe('import')
})

it('manifests and snapshots keep evictions, and are marked with a version of their own', async () => {
  const files = simFiles({ fs: crashFs(), pace: async () => {} })
  const open = (path: string) => PartitionMachine.open(files, path, topicSettings({}, 1))
  const [machine, copy] = [await open('/p'), await open('/q')]
  machine.state = filled(MAX + 1)
  await machine.flush(machine.state.index)
  await copy.restore((await open('/p')).snapshot())
  expect(append(copy.state, 0)).toBe('COMPACTED')
  await expect(loadDocument(files, '/p', 'manifest')).rejects.toThrow('upgrade')
  const [chunk] = await all(machine.snapshot())
  expect(() => unpack(contentOf(chunk!))).toThrow('upgrade')
})

it('eviction begins at the limit, and survives a restore and the loss of a host', async () => {
  await simulated({ isManaged: true }, async ({ cluster, log, sections }) => {
    const section = sections.get('a')!
    const restore = (records: Uint8Array[]) =>
      section.import(Readable.from(records), { overwrite: true })
    const send = (id: string) =>
      log.append('t', [{ value: 'x' }], { producer: { id, sequence: 1 } })
    const { producers } = filled(MAX).save()
    const restoreFilled = (options: object) =>
      restore([
        pack({ type: 'topic', name: 't', options }),
        pack({
          type: 'state',
          partition: 0,
          state: { first: 0, next: 0, committed: [], fence: 0, producers },
        }),
      ])
    await restoreFilled({})
    expect(await send('new')).toMatchObject([{ offset: 0 }])
    await restore(await all(section.export({})))
    await expect(send(producers[0]![0])).rejects.toMatchObject({ code: 'COMPACTED' })
    cluster.crash('c')
    expect(await send('newer')).toMatchObject([{ offset: 1 }])
  })
})

it('an invalid append does not fail the appends that are batched with it', () =>
  simulated({ hosts: ['a'] }, async ({ log }) => {
    await log.createTopic('t', { partitions: 1, compact: true })
    const valid = { key: 'k', value: 'v' }
    const records = [valid, valid, { value: 'v' }, { key: 'k', value: 'v'.repeat(2e6) }, valid]
    const results = await Promise.allSettled(records.map((record) => log.append('t', [record])))
    expect(results.map(({ status }) => status === 'fulfilled')).toEqual(
      records.map((record) => record === valid),
    )
  }))
