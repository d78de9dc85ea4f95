// The topics section of a backup: what a restore keeps, and what clients see of an interrupted one.
import { all, text } from '@quorate/test-support/log/records'
import { expect, it } from 'vitest'
import type { BackupSection, SectionSummary } from '@quorate/cluster'
import type { Log } from '../src/index.ts'
import type { World } from './support/sim-log.ts'
import { simulated } from './support/sim-log.ts'

interface Backup {
  readonly records: readonly Uint8Array[]
  readonly summary: SectionSummary
}

async function backUp(
  section: BackupSection,
  after?: (count: number) => Promise<void>,
): Promise<Backup> {
  const records: Uint8Array[] = []
  for (const stream = section.export({}); ; await after?.(records.length)) {
    const { done, value } = await stream.next()
    if (done === true) return { records, summary: value }
    records.push(value)
  }
}

async function* streamOf(
  { records }: Pick<Backup, 'records'>,
  count = Infinity,
): AsyncGenerator<Uint8Array> {
  yield* records.slice(0, count)
  if (count < records.length) throw new Error('interrupted')
}

async function contents(log: Log): Promise<unknown[]> {
  const found: unknown[] = []
  for (const { id: _, replicas: __, hosts, ...topic } of await log.topics()) {
    found.push(
      topic,
      await log.groups(topic.name),
      (await log.offsets(topic.name)).map(({ first, next }) => [first, next]),
    )
    for (const partition of hosts.keys())
      for await (const { value, ...record } of log.read(topic.name, partition))
        found.push(record, text(value))
  }
  return found
}

async function fenceOf(log: Log): Promise<number> {
  let last = 0
  const consumer = log.consume('t', 'g', (_, { fence }) => {
    last = fence
    throw new Error('not committed')
  })
  return consumer.done.then(
    () => 0,
    () => last,
  )
}

it.each([true, false])(
  'a restore keeps records, offsets, settings, groups and producers (managed target: %s)',
  async (isManaged) => {
    const named = { partition: 1, producer: { id: 'p', sequence: 3 } }
    let source!: { backup: Backup; found: unknown[]; fence: number }
    await simulated({ isManaged: !isManaged, hosts: ['a'] }, async ({ log, sections, pass }) => {
      await log.createTopic('t', { partitions: 3 })
      for (const size of [200_000, 999_990])
        await log.append('t', [{ value: 'x'.repeat(size) }], { partition: 1 })
      await log.resetGroup('t', 'g', { to: 'next' })
      await log.append('t', [{ value: 'named' }], named)
      await log.createTopic('trimmed', { segmentBytes: 1_024, retention: { bytes: 2_000 } })
      await log.createTopic('compacted', { segmentBytes: 1_024, compact: true })
      for (const topic of ['trimmed', 'compacted'])
        for (const key of 'abbbc') await log.append(topic, [{ key, value: key.repeat(1_024) }])
      await pass(2_000)
      source = {
        backup: await backUp(sections.get('a')!),
        found: await contents(log),
        fence: await fenceOf(log),
      }
    })
    const { backup, found, fence } = source
    expect(backup.summary.counts).toEqual({ topics: 3, records: 8, groups: 1 })
    await simulated({ isManaged, algorithm: 'paxos' }, async ({ log, sections }) => {
      const section = sections.get('b')!
      await section.check(backup.summary, { overwrite: false })
      await expect(section.import(streamOf(backup, 3), { overwrite: false })).rejects.toThrow(
        'interrupted',
      )
      await expect(log.offsets('t', { timeoutMs: 500 })).rejects.toThrow('being restored')
      await expect(section.check(backup.summary, { overwrite: false })).rejects.toMatchObject({
        code: 'CONFLICT',
      })
      await section.import(streamOf(backup), { overwrite: true })
      expect(await log.append('t', [{ value: 'named' }], named)).toEqual([
        { partition: 1, offset: 2 },
      ])
      expect(await contents(log)).toEqual(found)
      expect((await log.topics()).map(({ replicas }) => replicas)).toEqual([3, 3, 3])
      expect(await fenceOf(log)).toBeGreaterThan(fence)
    })
  },
)

it('a backup has a key that is rewritten and compacted while it runs', () =>
  simulated({ hosts: ['a'] }, async ({ log, sections, pass }) => {
    await log.createTopic('t', { compact: true, segmentBytes: 1_024 })
    const put = (key: string, size: number) => log.append('t', [{ key, value: 'x'.repeat(size) }])
    await put('a', 270_000)
    await put('b', 1_024)
    const backup = await backUp(sections.get('a')!, async (count) => {
      if (count !== 2) return
      await put('b', 300_000)
      await put('c', 1)
      await pass(2_000)
    })
    await sections.get('a')!.import(streamOf(backup), { overwrite: true })
    expect((await all(log.read('t', 0))).map(({ offset, key }) => offset + text(key))).toEqual([
      '0a',
      '2b',
    ])
  }))

it('a preview counts the records, offsets and settings that a restore would discard', () =>
  simulated({ isManaged: true, hosts: ['a'] }, async ({ log, sections, pass }) => {
    const section = sections.get('a')!
    const append = (partition = 0) =>
      pass(100).then(() => log.append('t', [{ value: 'x' }], { partition }))
    async function discarded(backup: Backup): Promise<object> {
      const found = await section.previewImport!(streamOf(backup), { overwrite: true })
      return Object.fromEntries(found!.map(({ kind, count }) => [kind, count]))
    }
    await log.createTopic('t', { partitions: 1 })
    await append()
    const first = await backUp(section)
    expect(await discarded(first)).toEqual({})
    await append()
    await append()
    await log.resetGroup('t', 'g', { to: 'next' })
    const second = await backUp(section)
    expect(await discarded(first)).toEqual({ 'newer-records': 2, offsets: 1 })

    await section.import(streamOf(first), { overwrite: true })
    expect(await discarded(second)).toEqual({})
    // This record has an offset that the second backup also has.
    await append()
    expect(await discarded(second)).toEqual({ 'newer-records': 1 })

    await log.deleteTopic('t')
    await log.createTopic('t', { partitions: 2 })
    await append(0)
    await append(1)
    expect(await discarded(second)).toEqual({ 'newer-records': 2, settings: 1 })
    const unrelated = await backUp(section)
    await section.import(streamOf(first), { overwrite: true })
    expect(await discarded(unrelated)).toEqual({ 'newer-records': 1, settings: 1 })

    await expect(section.import(streamOf(second, 2), { overwrite: true })).rejects.toThrow(
      'interrupted',
    )
    expect(await discarded(first)).toEqual({})
  }))

/** Replaces host `a` with an empty one, which bootstraps a new cluster. */
async function replaceCluster({ cluster, connect, pass }: World): Promise<void> {
  cluster.crash('a')
  cluster.wipe('a')
  await pass(1_000)
  cluster.start('a')
  const { log } = await connect('newcomer')
  expect(await log.topics({ timeoutMs: 60_000 })).toEqual([])
}

it.each(['the same', 'a new'])(
  'running producers and consumers continue after a restore into %s cluster',
  (target) =>
    simulated({ isManaged: true, hosts: ['a'] }, async (world) => {
      const { log, members, pass, until } = world
      await log.createTopic('t', { partitions: 2 })
      const append = (value: string) =>
        log.append('t', [{ key: 'k', value }], { timeoutMs: 60_000 })
      await append('saved')
      const records: Uint8Array[] = []
      for await (const chunk of members.get('a')!.backup({ compress: false })) records.push(chunk)
      await append('lost')
      const seen: string[] = []
      const consumer = log.consume(
        't',
        'g',
        (batch) => void seen.push(...batch.map(({ value }) => text(value))),
      )
      await until(() => seen.length === 2)
      const restore = () =>
        members.get('a')!.restore(() => streamOf({ records }), { overwrite: true })
      await (target === 'a new' ? replaceCluster(world) : restore())
      const appends = Promise.allSettled(['1', '2', '3'].map(append))
      if (target === 'a new') await pass(15_000).then(restore)
      expect(await appends).toMatchObject([1, 2, 3].map((offset) => ({ value: [{ offset }] })))
      await until(() => seen.length === 6)
      expect(seen).toEqual(['saved', 'lost', 'saved', '1', '2', '3'])
      await log.deleteTopic('t')
      await expect(consumer.done).rejects.toMatchObject({ details: { missing: 'topic' } })
    }),
)

it('a producer does not append to another topic that a restore onto fixed hosts gives the same id', () =>
  simulated({ hosts: ['a'] }, async (world) => {
    const { log, sections, pass } = world
    await pass(1_000)
    const { id } = await log.createTopic('old')
    await log.append('old', [{ value: '' }])
    await log.createTopic('other')
    await (await world.connect('admin')).log.deleteTopic('old')
    const backup = await backUp(sections.get('a')!)
    await replaceCluster(world)
    await pass(1_000)
    await sections.get('a')!.import(streamOf(backup), { overwrite: false })
    expect(await log.topics()).toMatchObject([{ id, name: 'other' }])
    await expect(log.append('old', [{ value: '' }])).rejects.toMatchObject({
      details: { missing: 'topic' },
    })
  }))

it.each([true, false])(
  'a backup does not warn of the groups of topics (managed: %s)',
  async (isManaged) => {
    const setup = { hosts: ['a'], isManaged: true, unmigrated: isManaged ? [] : ['a'] }
    await simulated(setup, async ({ log, members }) => {
      await log.createTopic('t')
      await log.append('t', [{ value: 'x' }])
      const chunks = members.get('a')!.backup({
        compress: false,
        onProgress: ({ warnings }) => expect(warnings).toBeUndefined(),
      })
      for await (const chunk of chunks) expect(chunk.length).toBeGreaterThan(0)
    })
  },
)

it.each([
  ['first', 'second', 2],
  ['second', 'first', 1],
])(
  'a backup omits the %s topic if it is deleted during the export of the first',
  (deleted, kept, attempts) =>
    simulated({ isManaged: true, hosts: ['a'] }, async ({ log, members }) => {
      for (const topic of ['first', 'second']) {
        await log.createTopic(topic)
        for (const letter of 'xy') await log.append(topic, [{ value: letter.repeat(300_000) }])
      }
      const chunks: Uint8Array[] = []
      for await (const chunk of members.get('a')!.backup({ compress: false }))
        if (chunks.push(chunk) === 3) await log.deleteTopic(deleted)
      expect(chunks.filter(([type]) => type === chunks[1]![0])).toHaveLength(attempts)
      const { sections, discarded } = await members
        .get('a')!
        .restore(() => streamOf({ records: chunks }), { overwrite: true })
      expect([sections?.[0]?.counts, discarded]).toEqual([
        { topics: 1, records: 2, groups: 0 },
        undefined,
      ])
      expect(await log.topics()).toMatchObject([{ name: kept }])
      expect(await all(log.read(kept, 0))).toHaveLength(2)
    }),
)

it('an import without overwrite replaces an unfinished topic, but not one that clients can use', () =>
  simulated({ isManaged: true, hosts: ['a'] }, async ({ log, sections }) => {
    const section = sections.get('a')!
    await log.createTopic('t', { partitions: 1 })
    await log.append('t', [{ value: 'saved' }])
    const backup = await backUp(section)
    await log.deleteTopic('t')
    const restore = (count?: number) =>
      section.import(streamOf(backup, count), { overwrite: false })
    await expect(restore(2)).rejects.toThrow('interrupted')
    await restore()
    await log.append('t', [{ value: 'newer' }])
    await expect(restore()).rejects.toMatchObject({ code: 'CONFLICT' })
    expect((await all(log.read('t', 0))).map(({ value }) => text(value))).toEqual([
      'saved',
      'newer',
    ])
  }))
