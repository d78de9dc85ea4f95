// Kills the host of `quorate serve` that leads most shards, and times calls on the others.
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KvClient } from '@quorate/kv'
import { connect } from 'quorate'
import { forkQuorate, quorateAddresses, quorateHosts } from '../durable-puts/quorate.ts'
import { CALL, Processes, nowMs } from './processes.ts'
import type { Setup, Times } from './processes.ts'

export const SHARDS = 16
/** The time before a kill. A restarted host takes part in no election for an election timeout. */
const REST_MS = 4_000
/** Groups hibernate after 10 s, which moves of leaders to a restarted host may delay. */
const IDLE_MS = 20_000

export function serveProcesses({ consensus, directory, port }: Setup): Processes {
  const setup = { consensus, shards: SHARDS, command: 'serve', redisPort: port + 20 }
  return new Processes((at) => forkQuorate(directory, port, at, setup))
}

export function keyOfShard(client: Pick<KvClient, 'shardOf'>, shard: number): string {
  for (let n = 0; ; n++) if (client.shardOf(`key/${n}`) === shard) return `key/${n}`
}

function allKeys(client: KvClient): readonly string[] {
  return Array.from({ length: SHARDS }, (_, shard) => keyOfShard(client, shard))
}

function putAll(client: KvClient): Promise<unknown> {
  return Promise.all(allKeys(client).map((key) => client.put(key, '', CALL)))
}

/** The host that leads most shards, and a key of each of those. */
async function busiestHost(client: KvClient): Promise<{ at: number; keys: readonly string[] }> {
  const { shards } = await client.status(CALL)
  const hosts = quorateHosts.map((id, at) => ({
    at,
    keys: shards
      .filter(({ leader }) => leader === id)
      .map(({ shard }) => keyOfShard(client, shard)),
  }))
  return hosts.toSorted((a, b) => b.keys.length - a.keys.length)[0]!
}

/** Takes puts on every shard until the kill, and times a later put on every shard. */
export async function busyPuts(hosts: Processes, { port }: Setup): Promise<Times> {
  await using client = await connect(quorateAddresses(port))
  await putAll(client)
  const endMs = nowMs() + REST_MS + 500
  const writers = allKeys(client).map(async (key) => {
    while (nowMs() < endMs) await client.put(key, '', CALL)
  })
  await sleep(REST_MS)
  const { at } = await busiestHost(client)
  const killedMs = hosts.signal(at, 'SIGKILL')
  await putAll(client)
  const busy = nowMs() - killedMs
  await Promise.all(writers)
  await hosts.restart(at)
  return { busy }
}

/** Lets a cluster hibernate, while `meanwhile` measures others. Then times a put on every shard. */
export async function idlePuts(
  hosts: Processes,
  { port }: Setup,
  meanwhile: () => Promise<void>,
): Promise<Times> {
  await using client = await connect(quorateAddresses(port))
  await putAll(client)
  await Promise.all([sleep(IDLE_MS), meanwhile()])
  const { at } = await busiestHost(client)
  const killedMs = hosts.signal(at, 'SIGKILL')
  await putAll(client)
  const idle = nowMs() - killedMs
  await hosts.restart(at)
  return { idle }
}

/** Sends a Redis command until its reply is no error. */
async function redis(port: number, ...words: readonly string[]): Promise<void> {
  const request = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`
  const signal = AbortSignal.timeout(CALL.timeoutMs)
  const socket = createConnection({ port, host: '127.0.0.1', noDelay: true })
  try {
    for (;;) {
      socket.write(request)
      if (!String((await once(socket, 'data', { signal }))[0]).startsWith('-')) return
      await sleep(10)
    }
  } finally {
    socket.destroy()
  }
}

/** Makes each kind of call on a shard of its own, just before the kill and again after it. */
export async function readingWrites(hosts: Processes, { port }: Setup): Promise<Times> {
  await using client = await connect(quorateAddresses(port))
  await hosts.rest(REST_MS)
  const { at, keys } = await busiestHost(client)
  const [first, second, third] = keys as [string, string, string]
  const redisPort = port + 20 + ((at + 1) % quorateHosts.length)
  const calls = Object.entries({
    transaction: () =>
      client.atomically(async (tx) => tx.put(first, `${(await tx.get(first))?.length}`), CALL),
    setNx: () => redis(redisPort, 'SET', second, 'taken', 'NX'),
    del: () => redis(redisPort, 'DEL', third),
  })
  const prepare = (): Promise<unknown> =>
    Promise.all([client.delete(second, CALL), client.put(third, '', CALL)])
  await prepare()
  for (const [, call] of calls) await call()
  if ((await client.get(third, CALL)) !== undefined) throw new Error('DEL has missed its shard')
  await prepare()
  // A lease, if a call has taken one, reaches the followers with the next heartbeat.
  await sleep(200)
  const killedMs = hosts.signal(at, 'SIGKILL')
  const times = await Promise.all(
    calls.map(([name, call]) => call().then(() => [name, nowMs() - killedMs] as const)),
  )
  await hosts.restart(at)
  return Object.fromEntries(times)
}
