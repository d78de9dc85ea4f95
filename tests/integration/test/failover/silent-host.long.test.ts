// Calls that are pending at a silent host, in every store and kind of client, in simulated time.
import { createBlobs } from '@quorate/blobs'
import { connectStore, createCluster, defineStore, hostStore, serveStores } from '@quorate/cluster'
import { decodeUtf8 } from '@quorate/core'
import type { ClientDialer, ConsensusFactory } from '@quorate/core'
import { connect, createKv, serveKv } from '@quorate/kv'
import type { HostedKv } from '@quorate/kv'
import { serveLog } from '@quorate/log'
import type { Log } from '@quorate/log'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { replicate } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { simCluster } from '@quorate/sim'
import type { HostStart, SimClient, SimCluster } from '@quorate/sim'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { describe, expect, test } from 'vitest'
import { connectLogOn } from '../../../../packages/log/src/client/connect-log.ts'
import { createLogOn } from '../../../../packages/log/src/host/create-log.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)
/** One of them has no replica. */
const HOSTS = ['a', 'b', 'c', 'd']
const TIMEOUT_MS = 1_000

/** Adds one to a counter, and returns the count. The text is part of the request. */
type Add = (text: string) => Promise<number>
const LARGE = 'x'.repeat(250_000)

interface Start extends Pick<HostStart, 'listener'> {
  readonly host: Host
  readonly consensus: ConsensusFactory
  readonly files: Parameters<typeof simFiles>[0]
}

interface Store {
  readonly group: RegExp
  open(start: Start): Promise<Add | undefined>
  connect?(client: SimClient, addresses: string[]): Promise<Add>
}

const counter = { initial: { count: 0 }, commands: { add } }
const counters = defineStore({ name: 'counters', shards: 1, ...counter })
let ids = 0
const newId = (): string => `id${++ids}`

function add(state: { count: number }, _text: string): number {
  return ++state.count
}

async function append(log: Log, value: string): Promise<number> {
  const [appended] = await log.append('t', [{ value }])
  return appended!.offset + 1
}

async function sizeOf(body: AsyncIterable<Uint8Array>): Promise<number> {
  let size = 0
  for await (const chunk of body) size += chunk.length
  return size
}

function openKv({ host, consensus }: Start): ReturnType<typeof createKv> {
  const partitioner = hashRing({ members: HOSTS, shards: 1, replicas: 3 })
  return createKv({ host, consensus, partitioner })
}

/** Writes the keys at the first call, and afterwards reads the size of a value at any replica. */
function readOf(kv: Pick<HostedKv, 'get' | 'put'>): Add {
  return async (text) => {
    if (text !== 'first') {
      const key = text === 'large' ? text : 'small'
      return (await kv.get(key, { consistency: 'local' }))?.value.length ?? 0
    }
    await Promise.all([kv.put('small', 'x'), kv.put('large', LARGE)])
    return 0
  }
}

const REPLICA_READS: Store = {
  group: /^kv-0$/,
  async open(start) {
    const kv = await openKv(start)
    await serveKv({ kv, listener: start.listener, advertise: start.host.id })
    return readOf(kv)
  },
  connect: async ({ clock, random, dialer }, addresses) =>
    readOf(await connect({ addresses, clock, random, dialer })),
}

/** Blocks have two replicas, so that some callers have none. */
const BLOBS: Store = {
  group: /^kv-0$/,
  async open(start) {
    const { host, files } = start
    const options = { host, kv: await openKv(start), directory: '/blobs', reserveBytes: 0 }
    const opened = createBlobs({ ...options, replicas: 2, simulation: { ...files, newId } })
    return async (text) => {
      const blobs = await opened
      if (text === 'stat') return (await blobs.stat('large'))!.sizeBytes
      if (text === 'first') return (await blobs.put('large', LARGE)).sizeBytes
      if (text !== 'large') return (await blobs.put(newId(), newId())).sizeBytes
      return sizeOf((await blobs.get('large'))!.body)
    }
  },
}

const STORES: Record<string, Store> = {
  keys: {
    group: /^kv-0$/,
    async open(start) {
      const kv = await openKv(start)
      await serveKv({ kv, listener: start.listener, advertise: start.host.id })
      return (text) => kv.increment(text.slice(0, 40), 1)
    },
    async connect({ clock, random, dialer }, addresses) {
      const kv = await connect({ addresses, clock, random, dialer })
      return (text) => kv.increment(text.slice(0, 40), 1)
    },
  },
  'a custom store': {
    group: /^(?!.*-map$)/,
    async open({ host, consensus, listener }) {
      const cluster = await createCluster({ host, consensus, members: HOSTS })
      const store = hostStore(cluster, counters)
      await serveStores({ cluster, stores: [store], listener, advertise: host.id })
      return (text) => store.key('k').add(text)
    },
    async connect({ clock, random, dialer }, addresses) {
      const store = await connectStore(counters, addresses, { clock, random, dialer })
      return (text) => store.key('k').add(text)
    },
  },
  topics: {
    group: /^log-\d+-0$/,
    async open({ host, consensus, listener, files }) {
      const cluster = await createCluster({ host, consensus, members: HOSTS })
      const options = { host, cluster, consensus, directory: '/records' }
      const log = await createLogOn(simFiles(files), newId, options)
      await serveLog({ log, listener, advertise: host.id })
      let created: Promise<unknown> | undefined
      return async (text) => {
        await (created ??= log.createTopic('t', { partitions: 1 }))
        return append(log, text)
      }
    },
    async connect({ dialer, ...client }, addresses) {
      const log = await connectLogOn({ ...client, newId }, { addresses, dialer })
      return (text) => append(log, text)
    },
  },
  replicate: {
    group: /^counter$/,
    async open({ host, consensus }) {
      const voters = HOSTS.slice(0, 3)
      if (!voters.includes(host.id)) return undefined
      const group = await replicate(host, { group: 'counter', consensus, voters, ...counter })
      return (text) => group.add(text)
    },
  },
}

interface World {
  readonly sim: SimCluster
  readonly leader: string
  /** Every kind of client, except one on the leader's host. */
  readonly callers: ReadonlyMap<string, Add>
  readonly pass: (ms: number) => Promise<void>
  readonly leads: (id: string) => boolean
  /** How many requests with this text the remote clients, or else the hosts, have sent. */
  readonly sent: (text: string, isRemote: boolean) => number
}

async function simulated(
  store: Store,
  algorithm: string,
  electionTimeoutMs: number,
  scenario: (world: World) => Promise<void>,
): Promise<void> {
  const embedded = new Map<string, Add | undefined>()
  const requests = { remote: [] as string[], hosts: [] as string[] }
  const note = (list: string[], bytes: Uint8Array): number =>
    list.push(decodeUtf8(bytes.map((byte) => byte & 127)))
  const sim = await simCluster({
    seed,
    hosts: HOSTS,
    rightDates: true,
    promises: algorithm === 'paxos' ? { leaderPerEpoch: false, epochsAgree: false } : {},
    async program(host, { listener }, files) {
      const call = host.call.bind(host)
      host.call = (...given) => (note(requests.hosts, given[2]), call(...given))
      const consensus = (algorithm === 'raft' ? raft : paxos)({ electionTimeoutMs })
      embedded.set(host.id, await store.open({ host, consensus, listener, files }))
    },
  })
  const pass = (ms: number): Promise<void> => new Promise((resolve) => sim.after(ms, resolve))
  const replicaOf = (id: string) =>
    sim
      .host(id)!
      .replicas()
      .find(({ group }) => store.group.test(group))
  const leads = (id: string): boolean => replicaOf(id)?.consensus().role === 'leader'
  const counted = (inner: ClientDialer): ClientDialer => ({
    async dial(...given) {
      const connection = await inner.dial(...given)
      const send = connection.send.bind(connection)
      connection.send = (frame) => (note(requests.remote, frame), send(frame))
      // As in Node.js, where a connection reports partial frames.
      return Object.assign(connection, { receivedBytes: 0 })
    },
  })
  async function run(): Promise<void> {
    await pass(10 * electionTimeoutMs)
    await embedded.get('a')!('first')
    await pass(10_000)
    const leader = HOSTS.find(leads)!
    const callers = new Map<string, Add>()
    const remote = async (name: string, addresses: string[]): Promise<void> => {
      const client = sim.client(name)
      const add = await store.connect?.({ ...client, dialer: counted(client.dialer) }, addresses)
      if (add !== undefined) callers.set(name, add)
    }
    for (const id of HOSTS) {
      const role = id === leader ? 'leader' : replicaOf(id) ? 'follower' : 'gateway'
      const add = embedded.get(id)
      if (add !== undefined && id !== leader) callers.set(`embedded in ${role} ${id}`, add)
      await remote(`remote at ${role} ${id}`, [id])
    }
    await remote('remote at all', HOSTS)
    for (const add of callers.values()) await add('second')
    await pass(300)
    const sent: World['sent'] = (text, isRemote) =>
      requests[isRemote ? 'remote' : 'hosts'].filter((one) => one.includes(text)).length
    await scenario({ sim, leader, callers, pass, leads, sent })
  }
  for (const id of HOSTS) sim.start(id)
  let isDone = false
  run().then(
    () => (isDone = true),
    (error: unknown) => sim.fail(error),
  )
  await sim.run(400_000, () => isDone)
  sim.close()
  if (sim.failure !== undefined) throw sim.failure.error
  expect(isDone).toBe(true)
}

const freeze = (sim: SimCluster, host: string, forMs: number): void =>
  sim.plan([{ atMs: 0, kind: 'pause', host, forMs }])

/** The requests that each caller sends for one call. */
async function copies({ callers, sent }: World, padding = ''): Promise<Record<string, number>> {
  const calls = [...callers].map(async ([name, add]) => {
    await add(`<${name}>${padding}`)
    return [name, sent(`<${name}>`, name.startsWith('remote'))] as const
  })
  return Object.fromEntries(await Promise.all(calls))
}

const above = (limit: number, values: Record<string, number>): [string, number][] =>
  Object.entries(values).filter(([, value]) => value > limit)

describe.each(Object.entries(STORES))(`%s, SOAK_SEED=${seed}`, (_, store) => {
  test.each([
    ['raft', 'freezes', 0],
    ['paxos', 'freezes', 800],
    ['raft', 'vanishes', 800],
    ['paxos', 'vanishes', 0],
  ])(
    'a call runs once, within an election timeout of the election: %s, the leader %s %i ms earlier',
    (algorithm, fault, delayMs) =>
      simulated(store, algorithm, TIMEOUT_MS, async ({ sim, leader, callers, pass, leads }) => {
        const others = HOSTS.filter((id) => id !== leader)
        const [first] = callers.values()
        const before = await first!('count')
        if (fault === 'freezes') freeze(sim, leader, 60_000)
        else {
          for (const name of callers.keys()) sim.setClientCut(name, leader, true)
          for (const id of others) sim.setCut(id, leader, true)
          for (const id of others) sim.setCut(leader, id, true)
        }
        const election = (async () => {
          while (!others.some(leads)) await pass(10)
          return sim.nowMs
        })()
        await pass(1 + delayMs)
        const calls = [...callers].map(async ([name, add]) => {
          await add('count')
          const doneMs = sim.nowMs
          return [name, Math.round(doneMs - (await election))] as const
        })
        const lateMs = Object.fromEntries(await Promise.all(calls))
        expect(above(TIMEOUT_MS, lateMs)).toEqual([])
        expect(await first!('count')).toBe(before + callers.size + 1)
      }),
  )

  test.skipIf(store.connect === undefined)(
    'a remote client leaves a frozen host that does not lead',
    () =>
      simulated(store, 'raft', TIMEOUT_MS, async ({ sim, leader, callers, pass }) => {
        const frozen = HOSTS.find((id) => id !== leader)!
        freeze(sim, frozen, 60_000)
        await pass(1)
        const beganMs = sim.nowMs
        const remote = [...callers].filter(([name]) => name.startsWith('remote'))
        await Promise.all(remote.map(([, add]) => add('count')))
        expect(sim.nowMs - beganMs).toBeLessThan(1.25 * TIMEOUT_MS)
      }),
  )

  test('a call that a live leader holds is sent once', () =>
    simulated(store, 'raft', 5 * TIMEOUT_MS, async (world) => {
      const { sim, leader, pass } = world
      for (const id of HOSTS) if (id !== leader) sim.hangDisk(id, 1_600)
      await pass(1)
      const beganMs = sim.nowMs
      expect(above(1, await copies(world))).toEqual([])
      expect(sim.nowMs - beganMs).toBeGreaterThan(1_500)
    }))

  test('a silence that a large request can explain causes no retry', () =>
    simulated(store, 'raft', 5 * TIMEOUT_MS, async (world) => {
      freeze(world.sim, world.leader, 1_200)
      await world.pass(1)
      const callers = new Map(
        [...world.callers].filter(
          ([name]) => name.includes('leader') || name.startsWith('embedded in follower'),
        ),
      )
      expect(above(1, await copies({ ...world, callers }, 'x'.repeat(400_000)))).toEqual([])
    }))

  test('a pause within a long election timeout repeats a request only through another gateway, once', () =>
    simulated(store, 'raft', 5 * TIMEOUT_MS, async (world) => {
      freeze(world.sim, world.leader, 1_800)
      await world.pass(1)
      const sent = await copies(world)
      const isGatewayPaused = (name: string): boolean =>
        name.startsWith('remote') && store !== STORES['keys']
      expect(above(2, sent)).toEqual([])
      expect(above(1, sent).filter(([name]) => !isGatewayPaused(name))).toEqual([])
    }))
})

/** A remote caller follows the topic, and waits for its next record. */
const TOPIC_READS: Store = {
  ...STORES['topics']!,
  async connect({ dialer, ...client }, addresses) {
    const log = await connectLogOn({ ...client, newId }, { addresses, dialer })
    const records = log.read('t', 0, { follow: true })[Symbol.asyncIterator]()
    return async () => ((await records.next()).value as { offset: number }).offset
  },
}

/** How long a call takes at each caller that is not on the host `frozen`. */
async function durations(
  { sim, callers }: World,
  frozen: string,
  text: string,
): Promise<Record<string, number>> {
  const beganMs = sim.nowMs
  const calls = [...callers]
    .filter(([name]) => name.startsWith('remote') || !name.endsWith(` ${frozen}`))
    .map(async ([name, call]) => {
      await call(text)
      return [name, Math.round(sim.nowMs - beganMs)] as const
    })
  return Object.fromEntries(await Promise.all(calls))
}

describe(`reads and blobs, SOAK_SEED=${seed}`, () => {
  test.each(HOSTS)(
    'a read at any replica leaves the frozen host %s, and the next avoids it',
    (id) =>
      simulated(REPLICA_READS, 'raft', 5 * TIMEOUT_MS, async (world) => {
        freeze(world.sim, id, 60_000)
        await world.pass(1)
        expect(above(1_250, await durations(world, id, 'small'))).toEqual([])
        expect(above(100, await durations(world, id, 'small'))).toEqual([])
      }),
  )

  test.each(['large', 'put'].flatMap((text) => [0, 1, 2].map((at) => [text, at] as const)))(
    'the transfer of a block leaves a frozen host: %s, host %i of those that do not lead',
    (text, at) =>
      simulated(BLOBS, 'raft', TIMEOUT_MS, async (world) => {
        const frozen = HOSTS.filter((id) => id !== world.leader)[at]!
        freeze(world.sim, frozen, 60_000)
        await world.pass(1)
        expect(above(1_400, await durations(world, frozen, text))).toEqual([])
      }),
  )

  test.each(['stat', 'put'])('blob metadata leaves a frozen leader: %s', (text) =>
    simulated(BLOBS, 'raft', TIMEOUT_MS, async (world) => {
      const { sim, leader, leads, pass } = world
      freeze(sim, leader, 60_000)
      await pass(1)
      const beganMs = sim.nowMs
      const calls = durations(world, leader, text)
      while (!HOSTS.some((id) => id !== leader && leads(id))) await pass(10)
      // A put may also wait for the frozen host as the owner of its block.
      const limitMs = sim.nowMs - beganMs + TIMEOUT_MS + (text === 'put' ? 1_100 : 0)
      expect(above(limitMs, await calls)).toEqual([])
    }),
  )

  test.each([
    ['a value', REPLICA_READS],
    ['a block', BLOBS],
  ])('%s crosses a slow link once', (_, store) =>
    simulated(store, 'raft', 5 * TIMEOUT_MS, async ({ sim, callers, pass }) => {
      let slowReads = 0
      for (const [name, read] of callers) {
        if (name.startsWith('remote')) continue
        const to = name.slice(-1)
        const others = HOSTS.filter((id) => id !== to)
        const received = (): number =>
          others.reduce((sum, id) => sum + sim.host(to)!.receivedBytes(id), 0)
        const link = { atMs: 0, kind: 'narrow', to, bytesPerSecond: 125_000, forMs: 2_000 } as const
        sim.plan(others.map((from) => ({ ...link, from })))
        await pass(1)
        const [beganMs, before] = [sim.nowMs, received()]
        expect(await read('large')).toBe(LARGE.length)
        if (sim.nowMs - beganMs > 1_900) slowReads++
        await pass(3_000)
        expect(received() - before).toBeLessThan(1.5 * LARGE.length)
      }
      expect(slowReads).toBeGreaterThan(0)
    }),
  )

  test.each([0, 700])('a waiting topic reader leaves a frozen leader, %i ms into its poll', (ms) =>
    simulated(TOPIC_READS, 'raft', TIMEOUT_MS / 2, async (world) => {
      const { sim, leader, callers, pass, leads } = world
      const remote = [...callers].filter(([name]) => name.startsWith('remote'))
      const [, write] = [...callers].find(([name]) => name.startsWith('embedded'))!
      // Each embedded caller has appended a record.
      for (const [, next] of remote) for (let n = 0; n < 3; n++) await next('')
      const calls = durations({ ...world, callers: new Map(remote) }, leader, '')
      await pass(1 + ms)
      freeze(sim, leader, 60_000)
      while (!HOSTS.some((id) => id !== leader && leads(id))) await pass(10)
      await write('next')
      // A second to leave, and 600 ms if the next host has no replica, and so must find the new leader.
      expect(above(ms + 1_700, await calls)).toEqual([])
    }),
  )
})
