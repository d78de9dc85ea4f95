// The calls of the web server to the link store.
import type { StoreCallOptions } from '@quorate/cluster'
import { partitioner } from './compose.ts'
import { shardCount, type Link } from './links.ts'
import { callAny } from './processes.ts'

/** Long enough for a failover on a busy machine. */
const TIMEOUT_MS = 30_000

export const shards: number[] = Array.from({ length: shardCount(partitioner) }, (_, at) => at)

/** With an idempotency key, a command that is retried on another host still takes effect once. */
function exactlyOnce(): StoreCallOptions {
  return { idempotencyKey: crypto.randomUUID(), timeoutMs: TIMEOUT_MS }
}

export const add = (link: Link): Promise<boolean> => callAny('add', link, exactlyOnce())

export const click = (name: string): Promise<string | undefined> =>
  callAny('click', name, exactlyOnce())

/** Nothing reads this counter, so the write needs no idempotency key. */
export const count = (shard: number): Promise<number> =>
  callAny('count', shard, { timeoutMs: TIMEOUT_MS })

export const listShard = (shard: number, timeoutMs = TIMEOUT_MS): Promise<Link[]> =>
  callAny('list', shard, { timeoutMs })

export async function list(): Promise<Link[]> {
  return (await Promise.all(shards.map((shard) => listShard(shard)))).flat()
}
