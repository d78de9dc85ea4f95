// The cut of a backup over two custom stores, in a cluster without keys.
import { QuorateError } from '@quorate/core'
import { outcomeOf } from '@quorate/test-support/time/outcome'
import { afterEach, expect, test, vi } from 'vitest'
import type { CutSection } from '../../src/backup/section-cut.ts'
import { defineStore, hostStore } from '../../src/index.ts'
import { backupSections } from '../../src/backup/section.ts'
import type { Cluster, StandaloneCluster } from '../../src/index.ts'
import { ShardCaptures } from '../../src/store/shard-capture.ts'
import { StoreSection } from '../../src/store/store-section.ts'
import { PATIENT, backupOf } from '../support/journals.ts'
import { machineOf, repeatWithRecordsOnDisk, simulated } from '../support/world.ts'

repeatWithRecordsOnDisk()
afterEach(() => void vi.restoreAllMocks())

function openStores(cluster: Cluster) {
  const counter = (name: string) =>
    hostStore(
      cluster,
      defineStore({
        name,
        shards: 2,
        perKey: { count: 0 },
        commands: { add: (record) => ++record.count },
        queries: { get: (record) => record.count },
      }),
    )
  const store = counter('first')
  const [first, second] = [store.key('k', PATIENT), counter('second').key('k', PATIENT)]
  return {
    store,
    add: async () => [await first.add(), await second.add()],
    get: async () => [await first.get(), await second.get()],
  }
}

function sectionOf({ host }: StandaloneCluster): CutSection {
  return backupSections(host)[0] as CutSection
}

test('a cut is taken again if a write comes between the captures of two stores', () =>
  simulated(openStores, async ({ on }) => {
    const { cluster, part } = on('a')
    await part.add()
    const second = backupSections(cluster.host)[1] as CutSection
    let isLate = false
    vi.spyOn(second, 'cut').mockImplementation(async (step, options) => {
      if (step.type === 'capture' && !isLate) isLate = (await part.add()).length > 0
      return StoreSection.prototype.cut.call(second, step, options)
    })
    await cluster.restore(await backupOf(cluster), { overwrite: true })
    expect(await part.get()).toEqual([2, 2])
  }))

test('a backup writes all stores again if the captures of a later store expire', () =>
  simulated(
    openStores,
    async ({ on, pass }) => {
      const { cluster, part } = on('a')
      await part.add()
      const chunks: Uint8Array[] = []
      let written: readonly { readonly name: string }[] | undefined
      let hasStalled = false
      const onProgress = ({ sections }: { sections?: typeof written }): void =>
        void (written = sections)
      for await (const chunk of cluster.backup({ compress: false, onProgress })) {
        chunks.push(chunk.slice())
        if (written?.length !== 1 || hasStalled) continue
        hasStalled = true
        await part.add()
        await pass(301_000)
      }
      await part.add()
      const { sections } = await cluster.restore(() => ReadableStream.from(chunks), {
        overwrite: true,
      })
      expect([await part.get(), written?.length, sections?.length]).toEqual([[2, 2], 2, 2])
    },
    'raft',
    {},
    undefined,
    { runMs: 400_000 },
  ))

test('a write waits for a dead backup only until its pause expires', () =>
  simulated(openStores, async ({ on, pass }) => {
    const { cluster, part } = on('a')
    await part.add()
    await sectionOf(cluster).cut({ type: 'capture', cut: 1, pauseMs: 1_000 }, PATIENT)
    const [write, read] = [outcomeOf(part.add()), outcomeOf(part.get())]
    await pass(700)
    expect([write.state, read.state]).toEqual(['waits', 'done'])
    await pass(1_000)
    expect(write.state).toBe('done')
  }))

test('a backup that is not read to its end releases its captures', () =>
  simulated(openStores, async ({ on, pass }) => {
    const { cluster, part } = on('a')
    await part.add()
    // A replica holds at most 16 captures.
    for (let count = 0; count < 17; count++) {
      const backup = cluster.backup({ compress: false })[Symbol.asyncIterator]()
      for (const _ of ['header', 'section']) await backup.next()
      await backup.return?.()
      await pass(100)
    }
    for (const id of 'abc') {
      const { records } = machineOf(on(id).part.store, 1)
      const onDisk = records as { members?: { captures: { all: unknown[] } } }
      expect(onDisk.members?.captures.all ?? []).toEqual([])
    }
    await cluster.restore(await backupOf(cluster), { overwrite: true })
    expect(await part.get()).toEqual([1, 1])
  }))

test('a backup warns if the leaders run release 0.8.0, and so does its restore', () =>
  simulated(openStores, async ({ on }) => {
    const { cluster, part } = on('a')
    await part.add()
    const refusal = new QuorateError('NOT_SUPPORTED', 'the host does not know this request')
    vi.spyOn(ShardCaptures.prototype, 'answer').mockRejectedValue(refusal)
    const backup = await backupOf(cluster)
    await part.add()
    const { warnings } = await cluster.restore(backup, { overwrite: true })
    expect(warnings).toEqual([expect.stringContaining('not of one moment')])
    expect(await part.get()).toEqual([1, 1])
  }))
