// No peer can connect to a host whose event loop is blocked, so that time must not end the host's wait for its peers.
import { createCluster } from '@quorate/cluster'
import type { Clock } from '@quorate/core'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { memoryNetwork } from '@quorate/transport-memory'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ManualHosts, VOTERS, counter } from '../support/manual-hosts.ts'

const BLOCK_MS = 10_000

/** Opens a group or a cluster on an empty host. */
const OPEN = {
  replicate: (host: Host, voters: readonly string[]) =>
    replicate(host, { group: 'g', consensus: raft(), voters, ...counter }),
  createCluster: (host: Host, members: readonly string[]) =>
    createCluster({ host, consensus: raft(), members }),
}

let world: ManualHosts
let blockedUntilMs: number
let opened: Promise<unknown>[]

beforeEach(() => {
  world = new ManualHosts(raft())
  blockedUntilMs = 0
  opened = []
  const { clock: inner } = world
  const clock: Clock = {
    now: () => inner.now(),
    wallNow: () => inner.wallNow(),
    defer: (callback) => inner.defer(callback),
    setTimer(delayMs, callback) {
      let timer = inner.setTimer(delayMs, () => {
        if (inner.now() >= blockedUntilMs) return callback()
        timer = inner.setTimer(blockedUntilMs - inner.now(), callback)
      })
      return { cancel: () => timer.cancel() }
    },
  }
  world.options = { clock }
})
afterEach(async () => {
  await world.run(Promise.all(opened))
  await world.stop(Object.keys(world.hosts))
})

const hasBootstrapped = (): boolean =>
  Object.values(world.hosts).some(
    (host) => host.replicas().length > 0 && host.health().pendingGroups === undefined,
  )

async function block(): Promise<void> {
  blockedUntilMs = world.clock.now() + BLOCK_MS
  await world.clock.advance(BLOCK_MS)
}

async function expectBootstrapOnlyAfterWait(): Promise<void> {
  await world.clock.advance(1_250)
  expect(hasBootstrapped()).toBe(false)
  await world.until(hasBootstrapped)
}

async function listeningHost(): Promise<Host> {
  const transport = memoryNetwork({ clock: world.clock }).transport()
  world.options = { ...world.options, transport: Object.assign(transport, { redialMs: 2_000 }) }
  return world.host('a', ['a'])
}

describe.each(['replicate', 'createCluster'] as const)('%s', (assembly) => {
  test('a majority of empty members still waits for the other member after a block', async () => {
    for (const id of ['b', 'c']) opened.push(OPEN[assembly](await world.host(id), VOTERS))
    await world.clock.advance(300)
    await block()
    await expectBootstrapOnlyAfterWait()
  })

  test('a sole member still waits for its former peers after a block', async () => {
    opened.push(OPEN[assembly](await listeningHost(), ['a']))
    await world.clock.advance(300)
    await block()
    await expectBootstrapOnlyAfterWait()
  })

  test('a sole member waits for its former peers if the block precedes the opening', async () => {
    const host = await listeningHost()
    await block()
    opened.push(OPEN[assembly](host, ['a']))
    await expectBootstrapOnlyAfterWait()
  })
})

test('a late voter still waits for an absent voter after a block', async () => {
  const state = (): unknown => world.hosts['c']!.health().pendingGroups?.[0]?.message
  await world.start(['a', 'b'])
  await world.run(world.counters['a']!.add(1))
  await world.stop(['b'])
  await world.start(['c'])
  await world.clock.advance(300)
  await block()
  await world.clock.advance(1_250)
  expect(state()).toContain('waiting for b')
  await world.clock.advance(1_000)
  expect(state()).toContain('isNew: true')
})
