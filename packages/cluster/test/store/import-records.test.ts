// An import finds every repeated key within its memory, and keeps its requests small and few.
// An export reads pages with and without line breaks.
import { setImmediate } from 'node:timers/promises'
import { QuorateError } from '@quorate/core'
import { describe, expect, test, vi } from 'vitest'
import { defineStore, storeAdmin } from '../../src/index.ts'
import { adminLinks, recordLink } from '../../src/store/admin-link.ts'
import type { RecordLink } from '../../src/store/admin-link.ts'
import { DistinctKeys } from '../../src/store/records/distinct-keys.ts'
import type { KeyMemory } from '../../src/store/records/distinct-keys.ts'
import { exportPages } from '../../src/store/records/export-records.ts'
import { checkImport, importedRecord, writeImport } from '../../src/store/records/import-records.ts'
import type { ImportJob, ImportedRecord } from '../../src/store/records/import-records.ts'
import type { RecordResponses } from '../../src/store/records/protocol.ts'
import { testStore } from '../../src/testing.ts'

const notes = defineStore({
  name: 'notes',
  shards: 4,
  perKey: { text: '' },
  commands: { append: (note) => void (note.text += '.') },
})
/** So small that most later keys are suspects, and that the suspects are settled many times. */
const TINY: KeyMemory = { firstBytes: 1_000, filterBytes: 64, suspectBytes: 30_000 }
const keysUpTo = (length: number): string[] => Array.from({ length }, (_, at) => `key/${at}`)
const linkTo = (): RecordLink =>
  recordLink(adminLinks().get(testStore(notes))!, (request) => request(1_000))

function jobOf(keys: readonly string[], text = ''): ImportJob<ImportedRecord & { at: number }> {
  return {
    async *read() {
      for (const [at, key] of keys.entries())
        yield { ...importedRecord({ key, state: { text } }), at }
    },
    errorOf: ({ at }, { message }) => new Error(`${at}: ${message}`),
    overwrite: false,
    keyMemory: TINY,
  }
}

describe('the check for repeated keys, with more keys than its memory holds', () => {
  test('accepts distinct keys', async () => {
    const { totals } = await checkImport(linkTo(), jobOf(keysUpTo(2_500)))
    expect(totals).toEqual({ records: 2_500, created: 2_500, replaced: 0, unchanged: 0 })
  })

  test.each([
    ['one of the first keys', 0, 2_400],
    ['a key of the same request', 20, 30],
    ['a key of an earlier request', 20, 2_100],
    ['a settled suspect', 1_000, 2_100],
    ['a key, in the last record', 20, 2_499],
  ])('names the record that repeats %s', async (_, first, second) => {
    const keys = keysUpTo(2_500).with(second, `key/${first}`)
    await expect(checkImport(linkTo(), jobOf(keys))).rejects.toThrow(
      `${second}: an earlier record has the same key`,
    )
  })

  test('suspects few keys at the density of 100 million keys in the default filter', () => {
    const keys = new DistinctKeys({ firstBytes: 0, filterBytes: 2 ** 17, suspectBytes: Infinity })
    const suspects = keysUpTo(97_656).filter((key) => keys.add(key) !== 'new')
    expect(suspects.length).toBeLessThan(200)
  })
})

test('an import writes one shard per request, and has at most two requests in flight', async () => {
  const [link, job] = [linkTo(), jobOf(keysUpTo(200), 'x'.repeat(30_000))]
  const plan = await checkImport(link, job)
  const seen = { running: 0, runningMax: 0, shardsMax: 0, lengthMax: 0 }
  const ask: RecordLink['ask'] = async (op, request) => {
    seen.runningMax = Math.max(seen.runningMax, ++seen.running)
    seen.lengthMax = Math.max(seen.lengthMax, request.length)
    const response = await link.ask(op, request)
    const { growths } = JSON.parse(response) as RecordResponses['write']
    seen.shardsMax = Math.max(seen.shardsMax, growths.length)
    seen.running--
    return response
  }
  const totals = await writeImport({ ...link, ask }, job, plan)
  expect(totals.created).toBe(200)
  expect(seen).toMatchObject({ runningMax: 2, shardsMax: 1 })
  expect(seen.lengthMax).toBeLessThan(262_144)
})

test('an import keeps its requests small only while the host applies commands', async () => {
  const store = testStore(notes)
  const link = recordLink(adminLinks().get(store)!, (request) => request(1_000))
  const lengths: number[] = []
  const ask: RecordLink['ask'] = async (op, request) => {
    const isBesideCommand = lengths.push(request.length) <= 50
    const response = link.ask(op, request)
    if (isBesideCommand) await store.key('other').append()
    return response
  }
  const totals = { records: 300, created: 300, replaced: 0, unchanged: 0 }
  const job = jobOf(keysUpTo(300), 'x'.repeat(30_000))
  await writeImport({ ...link, ask }, job, { totals, isUnrelated: false })
  expect(Math.max(...lengths.slice(0, 80))).toBeLessThan(64_000)
  expect(Math.max(...lengths)).toBeGreaterThan(200_000)
})

test('the record of a rare shard is written before the import has read far beyond it', async () => {
  const keys = ['{seldom}', ...keysUpTo(50).map((key) => `{often}${key}`)]
  const job = jobOf(keys, 'x'.repeat(200_000))
  const written: string[] = []
  const ask: RecordLink['ask'] = async (_, request) => {
    const { documents } = JSON.parse(request) as { documents: { key: string }[] }
    written.push(...documents.map(({ key }) => key))
    return JSON.stringify({ outcomes: documents.map(() => 'created'), growths: [], unrelated: 0 })
  }
  const totals = { records: 51, created: 51, replaced: 0, unchanged: 0 }
  await writeImport({ ...linkTo(), shards: 64, ask }, job, { totals, isUnrelated: false })
  expect(written.indexOf('{seldom}')).toBeGreaterThan(30)
  expect(written.indexOf('{seldom}')).toBeLessThan(45)
})

test('an aborted import rejects only after its writes in flight have ended', async () => {
  const [store, controller] = [testStore(notes), new AbortController()]
  const link = adminLinks().get(store)!
  const { records } = link
  let running = 0
  vi.spyOn(link, 'records').mockImplementation(async (op, ...rest) => {
    running++
    if (op === 'write') await setImmediate().then(() => controller.abort())
    await setImmediate()
    return records(op, ...rest).finally(() => running--)
  })
  const admin = storeAdmin(store)
  const many = keysUpTo(100).map((key) => ({ key, state: { text: '' } }))
  const importing = admin.importRecords(many, { signal: controller.signal })
  await expect(importing).rejects.toMatchObject({ code: 'ABORTED', details: { hasWritten: true } })
  expect(running).toBe(0)
})

test('an import repeats a write whose response was lost, and counts its records once', async () => {
  const [link, job] = [linkTo(), jobOf(['a'])]
  const plan = await checkImport(link, job)
  const losses = [new QuorateError('OUTCOME_UNKNOWN', 'the leader has failed')]
  const ask: RecordLink['ask'] = async (op, request) => {
    const response = await link.ask(op, request)
    if (losses.length > 0) throw losses.pop()!
    return response
  }
  const totals = await writeImport({ ...link, ask }, job, plan)
  expect(totals).toEqual({ records: 1, created: 0, replaced: 0, unchanged: 1 })
})

test.each([',', ',\n'])(
  'an export finds the documents of a page that separates them by %j',
  async (comma) => {
    const state = { list: [{ key: ',\n' }, { key: 'b' }], oversized: [] }
    const lines = ['a', 'b'].map((key) => JSON.stringify({ key, state }))
    const oversized = ['],"oversized":']
    const ask: RecordLink['ask'] = async (_, request) => {
      const next = request.includes('"after"') ? undefined : 'b'
      const rest = JSON.stringify({ oversized, next, total: 4 })
      return `{"documents":[${lines.join(comma)}],${rest.slice(1)}`
    }
    const pages: unknown[] = []
    for await (const page of exportPages(
      { ...linkTo(), shards: 2, ask },
      { prefix: '', forEdit: false },
    ))
      pages.push(page)
    expect(pages).toEqual([0.25, 0.5, 0.75, 1].map((progress) => ({ lines, oversized, progress })))
  },
)
