// What hosts know of each other: they exchange it until all agree, whichever was starting or busy when
// a host joined.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { QuorateError, encodeUtf8, silentLogger } from '@quorate/core'
import type { CallHandler, Host, HostEvents } from '@quorate/runtime'
import { ManualClock } from '@quorate/test-support/time/manual-clock'
import { webSockets } from '@quorate/transport-ws'
import type { HostDirectory } from '../../src/membership/host-directory.ts'
import { hostDirectory, placedHosts, setRecordedPeer } from '../../src/membership/host-directory.ts'

type OnPeer = (event: HostEvents['peer']) => void

/** A network on which calls fail while a host is busy, and timers run when the test says so. */
class Network {
  readonly busy = new Set<string>()
  /** Hosts that have joined the placement. */
  readonly placed: string[] = []
  /** Hosts whose storage a transport has forgotten. */
  readonly namedAnew: string[] = []
  readonly directories = new Map<string, HostDirectory>()
  readonly #handlers = new Map<string, CallHandler>()
  readonly #listeners = new Map<string, OnPeer>()
  readonly #clock = new ManualClock()
  #calls: Promise<unknown>[] = []

  async start(id: string, path: string, known: readonly string[]): Promise<HostDirectory> {
    const signal = new AbortController().signal
    const call = async (to: string, request: Uint8Array): Promise<Uint8Array> => {
      const handler = this.#handlers.get(to)
      if (handler === undefined || this.busy.has(to)) throw new QuorateError('UNAVAILABLE', to)
      return handler(request, { from: id, signal })
    }
    const host = {
      id,
      logger: silentLogger,
      clock: { wallNow: () => 1_000, setTimer: this.#clock.setTimer },
      serve: (_service: string, handler: CallHandler) => this.#handlers.set(id, handler),
      on: (_name: 'peer', listener: OnPeer) => this.#listeners.set(id, listener),
      reachable: (peer: string) => this.#handlers.has(peer),
      setPeer: (peer: string, address?: string) => {
        if (address?.startsWith('wss:') === true) throw new QuorateError('INVALID_OPTIONS', address)
        this.namedAnew.push(peer)
      },
      call(to: string, _service: string, request: Uint8Array) {
        const answer = call(to, request)
        calls.push(answer.catch(() => undefined))
        return answer
      },
    }
    const calls = this.#calls
    const plan = { cluster: 'c', consensus: 'raft', shards: 1, replicas: 1, members: known }
    const hosts = known.map((each) => ({ id: each, peer: `ws://${each}:1`, stamp: 0 }))
    const directory = hostDirectory({
      host: host as unknown as Host,
      file: { plan, peerPort: 1, clientPort: 2, hosts },
      placed: () => Promise.resolve([...known, ...this.placed]),
    })
    await directory.saveTo(join(path, `${id}.hosts.json`))
    this.directories.set(id, directory)
    return directory
  }

  /** Adds a host that only answers. */
  serve(id: string, handler: CallHandler): void {
    this.#handlers.set(id, handler)
  }

  /** Lets all timers run once; returns how many there were. */
  tick(): number {
    return this.#clock.fire().length
  }

  known(): Record<string, string> {
    const lists = [...this.directories].map(([id, { hosts }]) => [
      id,
      hosts.map((entry) => entry.id).join(''),
    ])
    return Object.fromEntries(lists) as Record<string, string>
  }

  async close(): Promise<void> {
    await Promise.all([...this.directories.values()].map((each) => each.close()))
    await Promise.all(this.#calls)
  }
}

let path: string
let network: Network
beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'quorate-'))
  network = new Network()
})
afterEach(async () => {
  await network.close()
  await rm(path, { recursive: true })
})

const joining = { id: 'd', peer: 'ws://d:1', fresh: true, rejoin: false, expected: {} }

it('keeps what the transport knows of the disk of a host that joins again with data', async () => {
  const a = await network.start('a', path, ['a', 'b'])
  const again = { ...joining, id: 'b', peer: 'ws://b:1' }
  await a.join({ ...again, fresh: false })
  await a.join({ ...again, fresh: false, rejoin: true })
  expect(network.namedAnew).toEqual([])
  await a.join({ ...again, fresh: true, rejoin: true })
  expect(network.namedAnew).toEqual(['b'])
})

it('all hosts forget the disk of a host that was never placed and begins again without data', async () => {
  const a = await network.start('a', path, ['a', 'b', 'c'])
  await network.start('b', path, ['a', 'b', 'c'])
  await network.start('c', path, ['a', 'b', 'c'])
  await a.join(joining)
  network.namedAnew.length = 0
  await a.join(joining)
  // The host that admits it tries the address first.
  expect(network.namedAnew).toEqual(['d', 'd', 'd', 'd'])
})

it('keeps no entry of a host whose address the transport refuses', async () => {
  const a = await network.start('a', path, ['a'])
  await expect(a.join({ ...joining, peer: 'wss://d:1' })).rejects.toThrow('wss://d:1')
  expect(network.known()).toEqual({ a: 'a' })
})

it('passes the entries after one with a refused address to the transport', async () => {
  const a = await network.start('a', path, ['a', 'b'])
  // A released host keeps the entry of a request that it has refused.
  const table = [
    { id: 'd', peer: 'wss://d:1', stamp: 1 },
    { id: 'e', peer: 'ws://e:1', stamp: 2 },
  ]
  network.serve('b', () => encodeUtf8(JSON.stringify(table)))
  await a.join({ ...joining, id: 'f' })
  await a.close()
  expect(network.namedAnew).toEqual(['f', 'f', 'd', 'e'])
})

it.each([
  ['with TLS if it is older than the certificates', {}, 'ws://b:1', 'wss://b:1'],
  ['as it is if the transport takes it', undefined, 'ws://b:1', 'ws://b:1'],
  ['never without the TLS that it names', undefined, 'wss://b:1', ''],
])('a recorded address is dialed %s', (_, tls, recorded, dialed) => {
  // It is not started, and only checks addresses.
  const transport = webSockets({ tls })
  const accepted: string[] = []
  const setPeer = (peer: string, address: string): void => {
    transport.setPeer(peer, address)
    accepted.push(address)
  }
  setRecordedPeer({ logger: silentLogger, setPeer } as unknown as Host, 'b', recorded)
  expect(accepted).toEqual([dialed])
})

it('a host that was busy when another one joined hears of it later', async () => {
  const a = await network.start('a', path, ['a', 'b', 'c'])
  await network.start('b', path, ['a', 'b', 'c'])
  await network.start('c', path, ['a', 'b', 'c'])
  network.busy.add('c')
  await a.join(joining)
  expect(network.known()).toEqual({ a: 'abcd', b: 'abcd', c: 'abc' })
  network.busy.delete('c')
  expect(network.tick()).toBeGreaterThan(0)
  // A host that comes again is answered once what was under way has ended.
  await a.join({ ...joining, rejoin: true })
  expect(network.known()).toEqual({ a: 'abcd', b: 'abcd', c: 'abcd' })
})

it('admits a host again whose first answer was lost, or whose disk was', async () => {
  const a = await network.start('a', path, ['a'])
  await a.join(joining)
  const again = { ...joining, peer: 'ws://d:2' }
  expect((await a.join(again)).hosts).toMatchObject([{ id: 'a' }, { id: 'd', peer: 'ws://d:2' }])
  network.placed.push('d')
  await expect(a.join(again)).resolves.toMatchObject({ hosts: [{ id: 'a' }, { id: 'd' }] })
})

it('gives the name of a removed host only to an empty disk', async () => {
  const a = await network.start('a', path, ['a'])
  await a.join(joining)
  await a.forget('d')
  await expect(a.join({ ...joining, fresh: false })).rejects.toThrow('empty data directory')
  expect((await a.join(joining)).hosts.map(({ gone }) => gone)).toEqual([undefined, undefined])
})

it('the placed hosts are read from a map that takes four seconds on its line', async () => {
  const map = { version: 1, shards: [], hosts: { a: 'active' }, paused: false } as const
  const hosts = placedHosts({
    placement: ({ timeoutMs = 0 } = {}) =>
      // The map has to arrive within one attempt.
      timeoutMs / 4 > 4_000 ? Promise.resolve(map) : Promise.reject(new Error('too late')),
  })
  expect(await hosts).toEqual(['a'])
})
