// The calls of the web server to the link store.
import type { StoreCallOptions } from '@quorate/cluster'
import type { Link } from './links.ts'
import { callAny } from './processes.ts'

/** Long enough for a failover on a busy machine. */
const TIMEOUT_MS = 30_000
const PAGE_KEYS = 500

/** With an idempotency key, a command that is retried on another host still takes effect once. */
function exactlyOnce(): StoreCallOptions {
  return { idempotencyKey: crypto.randomUUID(), timeoutMs: TIMEOUT_MS }
}

export const add = (link: Link): Promise<boolean> => callAny('add', link, exactlyOnce())

export const click = (name: string): Promise<string | undefined> =>
  callAny('click', name, exactlyOnce())

/** Nothing reads this counter, so the write needs no idempotency key. */
export const count = (key: string): Promise<number> =>
  callAny('count', key, { timeoutMs: TIMEOUT_MS })

/** The keys of all records. It needs a quorum of every shard. */
export async function keys(timeoutMs = TIMEOUT_MS): Promise<string[]> {
  const all: string[] = []
  for (let after: string | undefined; ;) {
    const page = await callAny('keys', { after, limit: PAGE_KEYS, timeoutMs })
    all.push(...page.keys)
    after = page.next
    if (after === undefined) return all
  }
}

/** The links that have one of these names. */
export async function read(names: string[], timeoutMs = TIMEOUT_MS): Promise<Link[]> {
  const links: Link[] = []
  for (let at = 0; at < names.length; at += PAGE_KEYS)
    links.push(...(await callAny('read', names.slice(at, at + PAGE_KEYS), { timeoutMs })))
  return links
}

/** Like `click`, but counts nothing. */
export const targetOf = async (name: string): Promise<string | undefined> =>
  (await read([name]))[0]?.url

export const list = async (): Promise<Link[]> => read(await keys())
