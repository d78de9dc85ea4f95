// One run of the host of the suite `restart`, from its start to its close.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Quorate from 'quorate'
import { SLOW } from '../custom-store/processes.ts'
import { KINDS } from './records.ts'
import type { Fields } from './records.ts'

export interface Run {
  readonly task: 'fill' | 'start' | 'maintain'
  readonly checkout: string
  readonly data: string
  readonly kind: string
  /** A fill ends earlier if it reaches the quota. */
  readonly records: number
  /** The number of the record that is read first. */
  readonly firstKey?: number
}

export type Figures = Record<string, number>

function heapBytes(): number {
  globalThis.gc!()
  return process.memoryUsage().heapUsed
}

/** Resolves with the number of records that were created. */
async function fill(records: number, create: (n: number) => Promise<unknown>): Promise<number> {
  let [next, created] = [0, 0]
  const caller = async (): Promise<void> => {
    try {
      for (; next < records; created++) await create(next++)
    } catch (error) {
      if ((error as { code?: string }).code !== 'NO_SPACE') throw error
    }
  }
  await Promise.all(Array.from({ length: 1_024 }, caller))
  return created
}

export async function runHost({
  task,
  checkout,
  data,
  kind,
  records,
  firstKey = 0,
}: Run): Promise<Figures> {
  const library = pathToFileURL(join(checkout, 'packages/quorate/dist/index.js')).href
  const { defineStore, openStore } = (await import(library)) as typeof Quorate
  let migrated = 0
  const definition = defineStore({
    name: 'records',
    version: task === 'maintain' ? 2 : 1,
    perKey: KINDS[kind]!.perKey,
    migrations: task === 'maintain' ? { 2: () => void migrated++ } : {},
    commands: {
      create(record, n: number) {
        for (const [name, value] of Object.entries(KINDS[kind]!.of(n)))
          if (Array.isArray(value)) (record[name] as unknown[]).push(...(value as unknown[]))
          else record[name] = value
      },
    },
    queries: { json: (record: Fields) => JSON.stringify(record) },
  })
  const beganMs = performance.now()
  const store = await openStore({ data, stores: [definition] })
  const recordOf = (n: number) => store.use(definition).key(`acme/WEB-${n}`, SLOW)
  const figures: Figures = {}
  await recordOf(firstKey).json()
  figures['firstResponseMs'] = performance.now() - beganMs
  // These keys cover all shards.
  const responses: string[] = []
  for (let n = 0; n < 200; n++) responses.push(await recordOf(n).json())
  figures['allShardsMs'] = performance.now() - beganMs
  if (task === 'fill') {
    figures['emptyHeapBytes'] = heapBytes()
    figures['records'] = await fill(records, (n) => recordOf(n).create(n))
  } else {
    for (const [n, json] of responses.entries())
      assert.deepEqual(JSON.parse(json), { ...KINDS[kind]!.perKey, ...KINDS[kind]!.of(n) })
    figures['jsonBytes'] = responses.at(-1)!.length
  }
  if (task === 'maintain') {
    const isMigrating = (): boolean => migrated < records
    while (isMigrating()) await sleep(100)
    await Promise.all(store.host.replicas().map((replica) => replica.takeSnapshot()))
    figures['backupBytes'] = 0
    for await (const chunk of store.kv.backup()) figures['backupBytes'] += chunk.length
  }
  figures['heapBytes'] = heapBytes()
  const { sets } = await store.kv.cluster!.status(SLOW)
  figures['quotaBytes'] = sets[0]!.store!.shards.reduce((sum, { bytes }) => sum + bytes, 0)
  const closingMs = performance.now()
  await store.close()
  return { ...figures, closeMs: performance.now() - closingMs }
}
