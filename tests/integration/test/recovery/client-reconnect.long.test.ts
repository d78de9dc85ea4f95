// Every kind of remote client on a link that dies silently or is slow, in simulated time. Like a browser, the link shows
// no progress within a frame.
import { connectStore, createCluster, defineStore, hostStore, serveStores } from '@quorate/cluster'
import type { ClientDialer, Clock, ConnectionObserver, Random } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import { connect, createKv, serveKv } from '@quorate/kv'
import { serveLog } from '@quorate/log'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { simCluster } from '@quorate/sim'
import { simFiles } from '@quorate/test-support/log/sim-files'
import { describe, expect, test } from 'vitest'
import { connectLogOn } from '../../../../packages/log/src/client/connect-log.ts'
import { createLogOn } from '../../../../packages/log/src/host/create-log.ts'
import { FaultyLink } from '../support/faulty-link.ts'

const PATIENT = { timeoutMs: 600_000 }
const note = defineStore({
  name: 'note',
  initial: { text: '' },
  commands: { set: (state, text: string) => void (state.text = text) },
  queries: { get: (state) => state.text },
})

interface Parts extends ConnectionObserver {
  readonly clock: Clock
  readonly random: Random
  readonly dialer: ClientDialer
}

interface Client {
  write(text: string): Promise<unknown>
  read(): Promise<string | undefined>
  follow(onText: (text: string | undefined) => void): Promise<unknown>
}

let ids = 0
const newId = (): string => `id${++ids}`
const decode = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes ?? []).toString()

const CLIENTS = {
  async keys(parts: Parts): Promise<Client> {
    const kv = await connect({ addresses: ['a'], ...parts })
    return {
      write: (text) => kv.put('k', text, PATIENT),
      read: async () => (await kv.get('k', PATIENT))?.text(),
      async follow(onText) {
        for await (const { value } of kv.watch({ prefix: 'k' })) onText(decode(value))
      },
    }
  },
  async topics({ clock, random, ...parts }: Parts): Promise<Client> {
    const log = await connectLogOn({ clock, random, newId }, { addresses: ['a'], ...parts })
    await log.createTopic('t')
    return {
      write: (value) => log.append('t', [{ value }], PATIENT),
      async read() {
        let last: string | undefined
        for await (const { value } of log.read('t', 0, PATIENT)) last = decode(value)
        return last
      },
      async follow(onText) {
        for await (const { value } of log.read('t', 0, { follow: true, ...PATIENT }))
          onText(decode(value))
      },
    }
  },
  async stores(parts: Parts): Promise<Client> {
    const store = await connectStore(note, 'a', parts)
    return {
      write: (text) => store.shard(0, PATIENT).set(text),
      read: () => store.shard(0, PATIENT).get(),
      async follow(onText) {
        for await (const text of store.watch.shard(0).get()) onText(text)
      },
    }
  },
}

interface World {
  readonly link: FaultyLink
  /** For a client behind `link`, and for one with a sound link. */
  readonly faulty: Parts
  readonly sound: Parts
  /** The arguments of `onConnectionChange`. */
  readonly states: boolean[]
  readonly pass: (ms: number) => Promise<void>
}

async function simulated(
  kind: keyof typeof CLIENTS,
  scenario: (world: World) => Promise<void>,
): Promise<void> {
  const members = ['a']
  const sim = await simCluster({
    seed: 1,
    hosts: members,
    rightDates: true,
    async program(host, { listener }, files) {
      const consensus = raft()
      if (kind === 'topics') {
        const options = { host, consensus, members, directory: '/records' }
        await serveLog({ log: await createLogOn(simFiles(files), newId, options), listener })
      } else if (kind === 'keys') {
        const partitioner = hashRing({ members, shards: 1, replicas: 1 })
        await serveKv({ kv: await createKv({ host, consensus, partitioner }), listener })
      } else {
        const cluster = await createCluster({ host, consensus, members })
        await serveStores({ cluster, stores: [hostStore(cluster, note)], listener })
      }
    },
  })
  sim.start('a')
  const { clock, random, dialer } = sim.client('client')
  const link = new FaultyLink(dialer, clock)
  const states: boolean[] = []
  const onConnectionChange = (isConnected: boolean): void => void states.push(isConnected)
  let isDone = false
  scenario({
    link,
    states,
    faulty: { clock, random: random.fork('faulty'), dialer: link, onConnectionChange },
    sound: { clock, random, dialer },
    pass: (ms) => sleep(clock, ms),
  }).then(
    () => (isDone = true),
    (error: unknown) => sim.fail(error),
  )
  await sim.run(900_000, () => isDone)
  sim.close()
  if (sim.failure !== undefined) throw sim.failure.error
  expect(isDone).toBe(true)
}

/** The lengths of the strings that a subscription has delivered, and its error. */
function follow(client: Client): unknown[] {
  const seen: unknown[] = []
  client.follow((text) => seen.push(text?.length)).catch((error: unknown) => seen.push(error))
  return seen
}

describe.each(['keys', 'topics', 'stores'] as const)('a client of %s', (kind) => {
  const open = CLIENTS[kind]

  test('resumes its subscription and its pending calls within 15 s after each outage', () =>
    simulated(kind, async ({ link, faulty, sound, states, pass }) => {
      const [other, client] = [await open(sound), await open(faulty)]
      await client.write('')
      const seen = follow(client)
      for (const [at, outageMs] of [0, 0, 12_000, 40_000, 130_000].entries()) {
        await pass(2_000)
        states.length = 0
        link.drop(outageMs)
        const text = 'x'.repeat(at + 1)
        await other.write(text)
        let isDone = false
        void Promise.all([client.write(text), client.read()]).then(() => (isDone = true))
        await pass(outageMs + 15_000)
        expect([outageMs, seen.at(-1), isDone, states]).toEqual([
          outageMs,
          at + 1,
          true,
          [false, true],
        ])
      }
      await pass(30_000)
      expect(link.openCount).toBe(1)
    }))

  test('pings rarely while idle, and reconnects without a call', () =>
    simulated(kind, async ({ link, faulty, states, pass }) => {
      await open(faulty)
      link.sentFrames = 0
      await pass(60_000)
      expect([link.sentFrames, states]).toEqual([7, [true]])
      link.drop(0)
      await pass(15_000)
      expect(states).toEqual([true, false, true])
    }))

  test.each(['write', 'read', 'follow'] as const)(
    'completes a %s whose frame takes 25 s, and interrupts no transfer',
    (action) =>
      simulated(kind, async ({ link, faulty, sound, pass }) => {
        const [other, client] = [await open(sound), await open(faulty)]
        const text = 'x'.repeat(25_000)
        await client.write('')
        link.bytesPerMs = 1
        const seen = action === 'follow' ? follow(client) : []
        await pass(1_000)
        if (action === 'write') void client.write(text).then(() => seen.push(text.length))
        else await other.write(text)
        if (action === 'read') void client.read().then((read) => seen.push(read?.length))
        await pass(action === 'follow' ? 100_000 : 45_000)
        expect([seen.at(-1), link.interrupted, link.openCount]).toEqual([text.length, 0, 1])
        expect(link.connectionCount).toBeLessThanOrEqual(action === 'follow' ? 3 : 2)
      }),
  )

  test('needs no second connection for a slow response if its transport shows progress', () =>
    simulated(kind, async ({ link, faulty, states }) => {
      const client = await open(faulty)
      await client.write('x'.repeat(25_000))
      link.bytesPerMs = 1
      link.showsProgress = true
      expect([(await client.read())?.length, link.connectionCount, states]).toEqual([
        25_000,
        1,
        [true],
      ])
    }))
})

test('after a silent drop, a client keeps a lock with a long TTL and gets the lock that it waits for', () =>
  simulated('keys', async ({ link, faulty, sound, pass }) => {
    const other = await connect({ addresses: ['a'], ...sound })
    const kv = await connect({ addresses: ['a'], ...faulty })
    const options = { ttlMs: 30_000 }
    const [kept, wanted] = [await kv.lock('kept', options), await other.lock('wanted')]
    let isAcquired = false
    void kv.lock('wanted').then(() => (isAcquired = true))
    await pass(9_000)
    link.drop(0)
    await wanted.release()
    await pass(15_000)
    expect(isAcquired).toBe(true)
    await pass(30_000)
    expect(kept.signal.aborted).toBe(false)
  }))

test('a query does not take the late response of an equal query that has timed out', () =>
  simulated('stores', async ({ link, faulty, sound, pass }) => {
    const [other, store] = [await CLIENTS.stores(sound), await connectStore(note, 'a', faulty)]
    await other.write('x'.repeat(2_000))
    link.bytesPerMs = 1
    await expect(store.shard(0, { timeoutMs: 500 }).get()).rejects.toMatchObject({
      code: 'TIMEOUT',
    })
    await other.write('new')
    await pass(10)
    expect(await store.shard(0).get()).toBe('new')
  }))
