// The process that `ageing.soak.test.ts` measures: three hosts and their clients under a mixed load on a fixed set of
// data. Work and samples follow the number of calls, not the time, so a busy machine only takes longer.
import { join } from 'node:path'
import { createRandom, isQuorateError } from '@quorate/core'
import type { Random } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { connect, connectStore, defineStore, openStore } from 'quorate'

/** The argument of the process, as JSON. */
export interface AgeingSettings {
  readonly data: string
  readonly peers: Readonly<Record<string, string>>
  readonly seed: number
  readonly samples: number
  readonly callsPerSample: number
  /** Replaces the default sizes of a log segment and of the log between two snapshots. */
  readonly limits?: { readonly segmentBytes: number; readonly everyBytes: number }
}

/** A message of the process. Sizes are bytes after a full garbage collection, with no call in flight. */
export interface AgeingSample {
  readonly calls: number
  /** The number of failed calls so far, by error code. */
  readonly failures: Readonly<Record<string, number>>
  readonly heap: number
  readonly buffers: number
  readonly resident: number
  readonly cpuSeconds: number
}

/** Concurrent calls share frames, log entries and syncs, which saves most of their processor time. */
const CALLERS = 512
/** Each caller has its own keys, so that transactions do not spend the run on retries. */
const KEYS_PER_CALLER = 4
/** Calls of one kind batch best, so each kind has a burst in turn. One further burst mixes all kinds at random. */
const CALLS_PER_BURST = 3_125
const VISITORS_PER_BURST = 14

const { data, peers, seed, samples, callsPerSample, limits } = JSON.parse(
  process.argv[2]!,
) as AgeingSettings
process.on('disconnect', () => process.exit())

const snapshots = limits && { everyBytes: limits.everyBytes, keepEntries: 0 }
const seats = defineStore({
  name: 'seats',
  shards: 2,
  snapshots,
  initial: {} as Record<string, boolean>,
  commands: {
    hold(state, seat: string) {
      state[seat] = true
      this.schedule(seat, 2_000, 'release', seat)
    },
    release(state, seat: string) {
      delete state[seat]
    },
  },
  queries: { isHeld: (state, seat: string) => state[seat] === true },
})

const hosts = await Promise.all(
  Object.keys(peers).map((id) =>
    openStore({
      ...(limits
        ? { storage: fsStorage(join(data, id), { segmentBytes: limits.segmentBytes }) }
        : { data }),
      kv: { snapshots },
      id,
      peers,
      shards: 4,
      stores: [seats],
      clients: 0,
      http: true,
    }),
  ),
)
const addresses = hosts.map(({ clientAddress }) => clientAddress!)
const kv = await connect(addresses)
const seating = await connectStore(seats, addresses)

/** `key` picks a permanent key. `name` is never used again, so anything that is kept per name accumulates. */
type Call = (key: () => string, name: string) => Promise<unknown>

const mix: readonly Call[] = [
  (key) => kv.put(key(), 'v'.repeat(200)),
  (_, name) => kv.put(`ttl/${name}`, 'v', { ttlMs: 3_000 }),
  (key) => transact(key(), key()),
  async (_, name) => (await kv.lock(`lock/${name}`)).release(),
  (key) => first(kv.watch({ prefix: key(), initial: true })),
  (_, name) => seating.key(name).hold(name),
  (_, name) => first(seating.watch.key(name).isHeld(name)),
]

function keyOf(caller: number, index: number): string {
  return `key/${caller}/${index}`
}

async function transact(one: string, other: string): Promise<void> {
  await kv.atomically(async (tx) => {
    await tx.get(one)
    tx.put(one, 'a')
    tx.put(other, 'b')
  })
}

async function first(events: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of events) return
}

/** All visitors write one key, so that the sessions of its shard reach their limit before a million calls. */
async function visit(): Promise<void> {
  await using keys = await connect(addresses)
  await keys.put('visitor', 'v')
  await using store = await connectStore(seats, addresses)
  await store.key('visitor').hold('visitor')
}

async function scrape(): Promise<void> {
  const response = await fetch(new URL('/metrics', hosts[0]!.httpAddress), {
    // The host may close an idle connection just as the next scrape reuses it.
    headers: { connection: 'close' },
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`/metrics responded with ${response.status}: ${text}`)
}

function choose(number: number, random: Random): Call {
  const position = number % CALLS_PER_BURST
  if (position === 0) return scrape
  if (position <= VISITORS_PER_BURST) return visit
  const burst = Math.floor(number / CALLS_PER_BURST) % (mix.length + 1)
  return mix[burst] ?? mix[random.below(mix.length)]!
}

let calls = 0
const failures: Record<string, number> = {}

async function callUntil(last: number, caller: number, random: Random): Promise<void> {
  const key = (): string => keyOf(caller, random.below(KEYS_PER_CALLER))
  while (calls < last) {
    calls++
    await choose(calls, random)(key, String(calls)).catch((error: unknown) => {
      if (!isQuorateError(error)) throw error
      failures[error.code] = (failures[error.code] ?? 0) + 1
    })
  }
}

function measure(): AgeingSample {
  // The second collection waits until the buffers that the first found dead are freed.
  gc!()
  gc!()
  const { heapUsed: heap, arrayBuffers: buffers, rss: resident } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  return { calls, failures, heap, buffers, resident, cpuSeconds: (user + system) / 1e6 }
}

const randoms = Array.from({ length: CALLERS }, (_, caller) => createRandom(seed).fork(`${caller}`))
for (let index = 0; index < KEYS_PER_CALLER; index++) {
  await Promise.all(
    randoms.map((_, caller) => kv.put(keyOf(caller, index), 'v', { timeoutMs: 60_000 })),
  )
}
for (let sample = 1; sample <= samples; sample++) {
  await Promise.all(
    randoms.map((random, caller) => callUntil(sample * callsPerSample, caller, random)),
  )
  await new Promise((resolve) => process.send!(measure(), resolve))
}
process.disconnect()
