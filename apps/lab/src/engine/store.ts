// The store that every host of a lab runs, whether the host is simulated or a process.
import type { Partitioner } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { createKv } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing, rangeTable } from '@quorate/ring'
import type { Host } from '@quorate/runtime'
import { synodLog } from '../synod/core.ts'
import type { LabSettings, Reads } from './settings.ts'
import { HOST_NAMES } from './settings.ts'
import type { Traffic } from './traffic.ts'

/** A host that is down for this long is replaced. */
export const REPLACE_AFTER_MS = 20_000
/** The time limit of a read by hand. */
const READ_MS = 3_000

/** The two letters at a fraction of the way from `aa` to `zz`. */
export function lettersAt(fraction: number): string {
  const index = Math.floor(fraction * 26 * 26)
  return String.fromCodePoint(97 + Math.floor(index / 26), 97 + (index % 26))
}

/** The keys that divide the alphabet into equal ranges. */
export function splitsOf(shards: number): readonly string[] {
  return Array.from({ length: shards - 1 }, (_, at) => lettersAt((at + 1) / shards))
}

function partitionerOf({ partitioner, hosts, shards, replicas }: LabSettings): Partitioner {
  const options = { members: HOST_NAMES.slice(0, hosts), shards, replicas }
  if (partitioner === 'hash') return hashRing(options)
  return rangeTable({ ...options, splits: splitsOf(shards) })
}

/** Creates the store on one host. Ranges are not split or merged, so the number of shards is fixed. */
export function startStore(
  host: Host,
  settings: LabSettings,
  traffic: Traffic,
  rejoin = false,
): Promise<HostedKv> {
  return createKv({
    // The default depends on the machine, and a seed must replay anywhere.
    quotaBytes: Infinity,
    host,
    consensus: traffic.follow(host, { raft, paxos, synod: synodLog }[settings.consensus]()),
    partitioner: partitionerOf(settings),
    managed: settings.managed ? { replaceAfterMs: REPLACE_AFTER_MS, ranges: false } : undefined,
    rejoin,
  })
}

/** Reads a key; the outcome in words. */
export async function readKey(store: HostedKv, key: string, consistency: Reads): Promise<string> {
  try {
    const entry = await store.get(key, { consistency, timeoutMs: READ_MS })
    return entry === undefined ? 'there is none' : `"${entry.text()}"`
  } catch (error) {
    if (!isQuorateError(error)) throw error
    return `no answer, ${error.code}`
  }
}
