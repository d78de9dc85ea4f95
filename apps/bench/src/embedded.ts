// One embedded host beside LMDB and SQLite, all durable, in alternating slices. Ratios are to SQLite.
//
//   bench embedded [--calls get,page,put,transfer] [--shards 16,auto] [--keys 50000] [--seconds 0.25] [--rounds 7]
//                  [--warm-up 1] [--seed 1] [--dir DIRECTORY]
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { createRandom } from '@quorate/core'
import { checkInteger } from '@quorate/core/internal'
import { timedLoop } from './durable-puts/load.ts'
import type { LoopResult } from './durable-puts/load.ts'
import {
  PAGE_KEYS,
  PREFIX,
  VALUE_BYTES,
  openLmdb,
  openQuorate,
  openSqlite,
} from './embedded/stores.ts'
import type { EmbeddedStore } from './embedded/stores.ts'
import { record } from './record.ts'
import { alternate, summarise, withStores } from './slices.ts'

const CALLERS = { get: [1], page: [1], put: [1, 64], transfer: [1, 64] }
const FILL_KEYS = 500
type Call = keyof typeof CALLERS

const { values } = parseArgs({
  options: {
    calls: { type: 'string', default: 'get,page,put,transfer' },
    shards: { type: 'string', default: '16,auto' },
    keys: { type: 'string', default: '50000' },
    seconds: { type: 'string', default: '0.25' },
    rounds: { type: 'string', default: '7' },
    'warm-up': { type: 'string', default: '1' },
    seed: { type: 'string', default: '1' },
    dir: { type: 'string' },
  },
})
const settings = {
  keys: checkInteger('--keys', Number(values.keys), PAGE_KEYS + 1),
  seconds: Number(values.seconds),
  rounds: Number(values.rounds),
  warmUp: Number(values['warm-up']),
  seed: Number(values.seed),
}
const calls = values.calls.split(',').map((call) => {
  if (Object.hasOwn(CALLERS, call)) return call as Call
  throw new Error(`--calls must name get, page, put or transfer, got "${call}"`)
})
const keys = Array.from({ length: settings.keys }, (_, at) => PREFIX + String(at).padStart(8, '0'))
const random = createRandom(settings.seed)
const anyKey = (): string => keys[random.below(keys.length)]!

async function fill(store: EmbeddedStore): Promise<void> {
  for (let at = 0; at < keys.length; at += FILL_KEYS)
    await store.fill(keys.slice(at, at + FILL_KEYS))
  const { length } = await store.page(keys[0]!)
  if (length !== PAGE_KEYS)
    throw new Error(`a page of ${store.name} has ${length} keys instead of ${PAGE_KEYS}`)
}

async function slice(
  store: EmbeddedStore,
  call: Call,
  callers: number,
  seconds: number,
): Promise<LoopResult> {
  // A synchronous store has blocked the timers of the others.
  await sleep(5)
  return timedLoop(() => store[call](anyKey(), anyKey()), callers, seconds)
}

const ours = values.shards
  .split(',')
  .map((shards) => (data: string) => openQuorate(data, shards === 'auto' ? shards : Number(shards)))
await withStores([...ours, openLmdb, openSqlite], values.dir, async (stores) => {
  for (const store of stores) await fill(store)
  const rows: object[] = []
  for (const call of calls) {
    for (const callers of CALLERS[call]) {
      for (const store of stores) await slice(store, call, callers, settings.warmUp)
      const slices = await alternate(stores, settings.rounds, (store) =>
        slice(store, call, callers, settings.seconds),
      )
      rows.push(
        ...stores.map(({ name }, at) => ({
          store: name,
          call,
          ...summarise(slices[at]!, slices.at(-1)),
        })),
      )
    }
  }
  console.table(rows)
  record('embedded', { ...settings, valueBytes: VALUE_BYTES, rows })
})
