// Freezes a host of `openStore`, and times pending calls beside the election of each shard that it led.
// The clients are given only the address of that host.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { connect, connectStore, defineStore, openStore } from 'quorate'
import { quorateHosts } from '../durable-puts/quorate.ts'
import { SHARDS, keyOfShard } from './killed-host.ts'
import { CALL, Processes, forkHost, nowMs, peersOf } from './processes.ts'
import type { HostSettings, Setup, Times } from './processes.ts'

const counters = defineStore({
  name: 'counters',
  shards: SHARDS,
  initial: { count: 0 },
  commands: { add: (state) => ++state.count },
})

/** Asks for the leader of each group, or for the time at which each has a leader other than `frozen`. */
type Order = 'leaders' | { readonly frozen: string }

export async function runStoreHost(settings: HostSettings): Promise<void> {
  const { at, consensus, directory, port } = settings
  const store = await openStore({
    id: quorateHosts[at]!,
    data: directory,
    peers: peersOf(settings),
    clients: port + at,
    consensus: consensus === 'paxos' ? paxos() : raft(),
    shards: SHARDS,
    stores: [counters],
  })
  const respond = async (order: Order): Promise<void> => {
    const entries = [...store.host.replicas()].map(async (replica) => {
      const leader = (): string | undefined => replica.consensus().leader
      if (order === 'leaders') return [replica.group, leader()]
      // The event `leadership` may wait for a provisional leader.
      while ((leader() ?? order.frozen) === order.frozen) await sleep(10)
      return [replica.group, nowMs()]
    })
    process.send!(Object.fromEntries(await Promise.all(entries)))
  }
  process.on('message', (order: Order) => void respond(order))
  await store.ready(CALL)
  process.send!('up')
}

export function storeProcesses(setup: Setup): Processes {
  return new Processes((at) => forkHost({ ...setup, kind: 'store', at }))
}

async function ask<T>(hosts: Processes, at: number, order: Order): Promise<Record<string, T>> {
  const child = hosts.children[at]!
  child.send(order)
  const signal = AbortSignal.timeout(CALL.timeoutMs)
  return (await once(child, 'message', { signal }))[0] as Record<string, T>
}

const shardOfGroup = (group: string): number => Number(/\d+$/.exec(group)?.[0])

/** For each kind of call, reports the shard whose call has waited longest after its election. */
export async function frozenHost(hosts: Processes, { port }: Setup): Promise<Times> {
  const { at, groups } = await busiestHost(hosts, port)
  const address = `ws://127.0.0.1:${port + at}`
  await using kv = await connect(address)
  await using store = await connectStore(counters, address)
  const calls = {
    put: (shard: number) => kv.put(keyOfShard(kv, shard), '', CALL),
    command: (shard: number) => store.shard(shard, CALL).add(),
  }
  const callAll = (name: keyof typeof calls): Promise<number[]> =>
    Promise.all(groups[name].map((group) => calls[name](shardOfGroup(group)).then(nowMs)))
  await Promise.all([callAll('put'), callAll('command')])
  const frozenMs = hosts.signal(at, 'SIGSTOP')
  const order = { frozen: quorateHosts[at]! }
  const [put, command, ...elected] = await Promise.all([
    callAll('put'),
    callAll('command'),
    ...[1, 2].map((next) => ask<number>(hosts, (at + next) % quorateHosts.length, order)),
  ])
  hosts.signal(at, 'SIGCONT')
  const times: Record<string, number> = {}
  for (const [name, ends] of [
    ['put', put],
    ['command', command],
  ] as const) {
    const waits = groups[name].map((group, index) => ({
      call: ends[index]! - frozenMs,
      election: Math.min(...elected.map((each) => each[group]!)) - frozenMs,
    }))
    const { call, election } = waits.toSorted(
      (a, b) => b.call - b.election - (a.call - a.election),
    )[0]!
    Object.assign(times, {
      [name]: call,
      [`${name}Election`]: election,
      [`${name}Extra`]: call - election,
    })
  }
  // The host catches up with the elections that it has missed.
  await sleep(500)
  return times
}

/** The host that leads most shards of both kinds, and their groups. */
async function busiestHost(
  hosts: Processes,
  port: number,
): Promise<{ at: number; groups: Record<'put' | 'command', string[]> }> {
  const address = `ws://127.0.0.1:${port}`
  await using kv = await connect(address)
  await using store = await connectStore(counters, address)
  await Promise.all(Array.from({ length: SHARDS }, (_, shard) => store.shard(shard, CALL).add()))
  // A majority has served these calls, so the first host may still be opening its replicas.
  await sleep(1_000)
  const { shards } = await kv.status(CALL)
  const leaders = await ask<string>(hosts, 0, 'leaders')
  const keyed = shards.map(({ group }) => group)
  const custom = Object.keys(leaders).filter(
    (group) => shardOfGroup(group) >= 0 && !keyed.includes(group),
  )
  if (custom.length !== SHARDS) throw new Error(`unexpected groups: ${custom.join()}`)
  const led = quorateHosts.map((id, at) => {
    const put = keyed.filter((group) => leaders[group] === id)
    const command = custom.filter((group) => leaders[group] === id)
    return { at, groups: { put, command }, least: Math.min(put.length, command.length) }
  })
  const busiest = led.toSorted((a, b) => b.least - a.least)[0]!
  if (busiest.least === 0) throw new Error('no host leads shards of both kinds')
  return busiest
}
