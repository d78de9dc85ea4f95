// Starts and stops hosts and clients repeatedly, and checks that they leak no sockets, timers,
// event listeners or heap memory. QUORATE_SOAK_ROUNDS sets the number of rounds.
import { getEventListeners } from 'node:events'
import { createServer } from 'node:http'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { createRandom, systemClock, type Clock, type Timer } from '@quorate/core'
import { expect, test } from 'vitest'
import { webSocketDialer, webSocketListener, webSockets } from '../src/index.ts'
import { bytes, Caller, closeHosts, cluster, context, host, Inbox } from './rig.ts'

const ROUNDS = Number(process.env['QUORATE_SOAK_ROUNDS'] ?? 30)

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

/**
 * Returns the process's active handles of the kinds that a transport creates: sockets and timers.
 */
function handles(): string[] {
  return process.getActiveResourcesInfo().filter((kind) => /TCP|TLS|Timeout|Immediate/.test(kind))
}

/**
 * Waits for handles to finish closing, and returns the remaining handles that are not in `before`.
 */
async function leftOver(before: readonly string[]): Promise<string[]> {
  const more = (): string[] => {
    const rest = [...before]
    return handles().filter((kind) => {
      const at = rest.indexOf(kind)
      if (at >= 0) rest.splice(at, 1)
      return at < 0
    })
  }
  for (let turn = 0; turn < 100_000 && more().length > 0; turn++) {
    // Poll manually, because the timers of `vi.waitUntil` would be counted as handles.
    await new Promise<void>((resolve) => setTimeout(resolve, 1))
  }
  return more()
}

/** Wraps the system clock to count its pending timers. */
function countingClock(): Clock & { readonly timers: () => number } {
  const system = systemClock()
  const set = new Set<Timer>()
  return {
    ...system,
    timers: () => set.size,
    setTimer(delayMs, callback) {
      const timer = system.setTimer(delayMs, () => {
        set.delete(handle)
        callback()
      })
      const handle = {
        cancel() {
          set.delete(handle)
          timer.cancel()
        },
      }
      set.add(handle)
      return handle
    },
  }
}

async function life(round: number, clock: Clock): Promise<void> {
  const secret = round % 2 === 0 ? undefined : 'a secret of thirty-two characters'
  const [a, b, c] = await cluster(
    ['a', 'b', 'c'],
    { secret, backoff: { baseMs: 1, maxMs: 5 } },
    { clock },
  )
  for (const [one, other] of [
    [a, b],
    [b, c],
    [c, a],
  ] as const) {
    await one!.inbox.until(`${other!.id} reachable`)
    for (let count = 0; count < 50; count++) one!.transport.send(other!.id, new Uint8Array(1_000))
    one!.transport.send(other!.id, bytes('last'))
    await other!.inbox.until(`${one!.id}:last`)
  }
  // Restart one host on the same port while the others keep running.
  const port = c!.transport.port!
  await c!.transport.close()
  const again = await host('c', { listen: port, secret, peers: { a: a!.url } }, { clock })
  await again.inbox.until('a reachable')
  await closeHosts()
}

async function visit(clock: Clock): Promise<void> {
  const listener = webSocketListener({ port: 0 })
  await listener.start(context('a', { clock }), (connection) => {
    connection.send(bytes('welcome'))
    return new Caller()
  })
  const dialer = webSocketDialer({ clock })
  const { signal } = new AbortController()
  for (let client = 0; client < 5; client++) {
    const caller = new Caller()
    const connection = await dialer.dial(`ws://127.0.0.1:${listener.port}`, caller, { signal })
    await caller.until('welcome')
    if (client % 2 === 0) connection.close()
  }
  expect(getEventListeners(signal, 'abort')).toHaveLength(0)
  await listener.close()
}

test('repeatedly starting and stopping hosts and clients leaks no handles, timers or memory', async () => {
  const clock = countingClock()
  const before = handles()
  const heaps: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    await life(round, clock)
    await visit(clock)
    collect()
    heaps.push(process.memoryUsage().heapUsed)
  }
  expect(await leftOver(before)).toEqual([])
  expect(clock.timers()).toBe(0)
  // Skip the first third of the rounds, in which code is still being compiled and cached.
  const grown = heaps.at(-1)! - heaps[Math.floor(ROUNDS / 3)]!
  expect(grown).toBeLessThan(2 * 1_048_576)
})

test('closing a transport and a listener removes their event handlers from a shared HTTP server', async () => {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const listeners = (): number[] =>
    ['upgrade', 'connection', 'error', 'close', 'clientError'].map((name) =>
      server.listenerCount(name),
    )
  const before = listeners()
  const transport = webSockets({ listen: { server, path: '/peers' } })
  await transport.start(context('a'), new Inbox())
  const listener = webSocketListener({ server, path: '/clients' })
  await listener.start(context('a'), () => new Caller())
  expect(listeners()).not.toEqual(before)
  await transport.close()
  await listener.close()
  expect(listeners()).toEqual(before)
  expect(server.listening).toBe(true)
  await new Promise<void>((resolve) => server.close(() => resolve()))
})

test('closing a transport at a random point during connection setup completes and leaks no handles', async () => {
  const random = createRandom(Number(process.env['QUORATE_SEED'] ?? 11))
  const before = handles()
  for (let round = 0; round < 25; round++) {
    const hosts = await cluster(['a', 'b', 'c'])
    // Wait a random number of event loop turns. The longest wait lets some handshakes finish.
    for (let turn = random.below(40); turn > 0; turn--) {
      await new Promise<void>((resolve) => setImmediate(resolve))
    }
    const signal = random.below(2) === 0 ? AbortSignal.abort() : undefined
    await Promise.all(hosts.map(({ transport }) => transport.close({ signal })))
    expect(hosts.map(({ transport }) => transport.status)).toEqual(['closed', 'closed', 'closed'])
  }
  expect(await leftOver(before)).toEqual([])
})
