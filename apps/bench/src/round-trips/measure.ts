// Counts the round trips of calls, and measures what one distant host costs calls that do not need it.
import { connect } from '@quorate/kv'
import type { KvClient } from '@quorate/kv'
import { Regions, SHARDS } from './regions.ts'

const UNIT_MS = 40

/** The most round trips in sequence: between the client and hosts, and between hosts. */
export type Trips = [client: number, hosts: number]

/** Counts round trips by giving one kind of link a delay, and the other kind none. */
export async function countTrips(regions: Regions, call: () => Promise<unknown>): Promise<Trips> {
  // The first call finds the leader and opens a session.
  await call()
  const count = async (ofClient: boolean): Promise<number> => {
    regions.roundTripMs = (from) => ((from === 'client') === ofClient ? UNIT_MS : 0)
    return Math.round((await regions.time(call)) / UNIT_MS)
  }
  return [await count(true), await count(false)]
}

/** The round trips of a key client's calls, where shard `n` is led by host `leaders[n]`. */
export function keyTrips(
  algorithm: string,
  seed: number,
  leaders: string,
): Promise<Record<string, Trips>> {
  return Regions.run(
    { algorithm, seed, managed: () => ({ balanceLeaders: false }) },
    async (regions) => {
      const kv = await connect(regions.client())
      const [, x = '', y = ''] = await prepare(kv, leaders)
      const increment = (...keys: string[]) =>
        kv.transact({ do: keys.map((key) => ({ type: 'increment', key })) })
      const calls = {
        '`get`': () => kv.get(x),
        '`get` with `lease` consistency': () => kv.get(x, { consistency: 'lease' }),
        '`get` with `local` consistency': () => kv.get(x, { consistency: 'local' }),
        '`getMany`': () => kv.getMany([x, y]),
        '`delete`': () => kv.delete(x),
        '`put`': () => kv.put(x, '0'),
        '`increment`': () => kv.increment(x),
        '`lock` and its release': async () => (await kv.lock('lock')).release(),
        '`transact` in one shard': () => increment(x),
        '`transact` across shards': () => increment(x, y),
        '`atomically` in one shard': () => readAndWrite(kv, [x]),
        '`atomically` across shards': () => readAndWrite(kv, [x, y]),
      }
      const trips: Record<string, Trips> = {}
      for (const [name, call] of Object.entries(calls))
        trips[name] = await countTrips(regions, call)
      return trips
    },
  )
}

/**
 * The slowest put and transaction, in milliseconds, on all shards but shard 0. Hosts a and b are 2 ms from the client and
 * from each other, and c is 80 ms away. Shard `n` starts with the leader `leaders[n]`.
 */
export function withFarHost(
  algorithm: string,
  seed: number,
  leaders: string,
  leaderZone?: 'near',
): Promise<{ putMs: number; transactionMs: number }> {
  const managed = (id: string) => ({
    balanceLeaders: false,
    zone: id === 'c' ? 'far' : 'near',
    leaderZone,
  })
  return Regions.run({ algorithm, seed, managed }, async (regions) => {
    regions.roundTripMs = (from, to) => (from === 'c' || to === 'c' ? 80 : 2)
    const kv = await connect(regions.client())
    const keys = await prepare(kv, leaders)
    await regions.pass(5_000)
    for (const key of keys) await kv.put(key, '0')
    const slowest = async (call: (x: string, y: string) => Promise<unknown>): Promise<number> => {
      let ms = 0
      for (let at = 1; at < SHARDS - 1; at++)
        ms = Math.max(ms, await regions.time(() => call(keys[at]!, keys[at + 1]!)))
      return Math.round(ms)
    }
    return {
      putMs: await slowest((x) => kv.put(x, '1')),
      transactionMs: await slowest((x, y) => readAndWrite(kv, [x, y])),
    }
  })
}

/** Places the leaders, and returns an existing key of each shard. */
export async function prepare(kv: KvClient, leaders: string): Promise<readonly string[]> {
  const keys: string[] = []
  for (let n = 0; keys.length < SHARDS; n++) {
    const key = `key/${n}`
    if (kv.shardOf(key) !== keys.length) continue
    await kv.admin.transferLeader(keys.length, leaders.charAt(keys.length))
    await kv.put(key, '0')
    keys.push(key)
  }
  return keys
}

function readAndWrite(kv: KvClient, keys: readonly string[]): Promise<unknown> {
  return kv.atomically(async (tx) => {
    await Promise.all(keys.map((key) => tx.get(key)))
    for (const key of keys) tx.put(key, '1')
  })
}
