// What callers, sessions and the log get of a function's error, on three simulated hosts.
import { expect, test, vi } from 'vitest'
import {
  ApplicationError,
  connectStore,
  defineStore,
  hostStore,
  serveStores,
} from '../../src/index.ts'
import type { Cluster } from '../../src/index.ts'
import { connectByName, gatewayOf } from '../../src/internal.ts'
import { listenerOf, machineOf, simulated } from '../support/world.ts'

const priceOf = (state: object): number => (state as { total: { cents: number } }).total.cents
const orders = defineStore({
  name: 'orders',
  initial: { free: ['1A'] },
  commands: {
    charge: (state) => priceOf(state),
    refuse(_, code: unknown) {
      throw Object.assign(new Error('taken'), { code, details: 'private' })
    },
    explain(state, length: number) {
      state.free.push('x'.repeat(length))
      throw new ApplicationError('taken', { code: 409, details: { free: state.free } })
    },
  },
  queries: { price: (state) => priceOf(state) },
})

async function open(cluster: Cluster) {
  const store = hostStore(cluster, orders)
  await serveStores({ cluster, stores: [store], listener: listenerOf(cluster) })
  return { store, logged: vi.spyOn(cluster.host.logger, 'error').mockReturnValue() }
}

const errorOf = (call: Promise<unknown>) =>
  call.then(
    () => expect.unreachable(),
    (error: ApplicationError & { cause?: Error }) => error,
  )

test('the stack of a bug reaches the log and callers on every host, but no remote caller or session', () =>
  simulated(open, async ({ on, sim, pass }) => {
    const hosts = ['a', 'b', 'c'].map((id) => on(id).part)
    const { clock, random, dialer } = sim.client('client')
    const remote = await connectStore(orders, 'a', { clock, random, dialer })
    const { store } = on('a').part
    await errorOf(store.shard(0).refuse(1))
    // At once, so that subscriptions could share a run.
    const errors = await Promise.all(
      [remote, ...hosts.map((host) => host.store)].flatMap((client) =>
        [
          client.shard(0).charge(),
          client.shard(0).price(),
          client.watch.shard(0).price().next(),
        ].map(errorOf),
      ),
    )
    for (const error of errors.slice(0, 3))
      expect([error.name, error.cause]).toEqual(['TypeError', undefined])
    for (const error of errors.slice(3)) expect(error.cause?.stack).toContain('at priceOf')

    const sessions = JSON.stringify(machineOf(store).sessions.save())
    const query = '{"name":"price","args":{"length":0},"isFromHost":true}'
    const asked = await gatewayOf(store).query(undefined, 0, query, {})
    for (const text of [sessions, asked]) expect(text).toMatch(/^(?!.*priceOf).*TypeError/)

    await pass(10_000)
    await errorOf(remote.shard(0).charge())
    const lines = hosts.flatMap(({ logged }) => logged.mock.calls.map(([fields]) => fields))
    expect(
      lines.map(({ command, query, count }) => [command ?? query, count].join()).sort(),
    ).toEqual(['charge,1', 'charge,4', 'price,1'])
    for (const { stack } of lines) expect(stack).toContain('at priceOf')
    await remote.close()
  }))

test('a remote caller gets any JSON code, details only of an ApplicationError, and no timers by default', () =>
  simulated(open, async ({ sim }) => {
    const { clock, random, dialer } = sim.client('client')
    const { client, timers } = await connectByName('orders', ['a'], { clock, random, dialer })
    const call = (name: string, argument: unknown) => errorOf(client.shard(0)[name]!(argument))
    for (const code of ['TAKEN', 0, false, null, [1], { status: 409 }]) {
      const error = await call('refuse', code)
      expect([error.code, error.details]).toEqual([code, undefined])
    }
    const oversized = await call('refuse', ['x'.repeat(5_000)])
    expect([oversized.message, oversized.code]).toEqual(['taken', undefined])
    const explained = await call('explain', 1)
    expect(explained).toBeInstanceOf(ApplicationError)
    expect(explained).toMatchObject({ code: 409, details: { free: ['1A', 'x'] } })
    expect((await call('explain', 5_000)).message).toContain('at most 4096 characters')
    await expect(timers.list({ limit: 1 }, 5_000)).rejects.toThrow('or allowAdmin')
    await client.close()
  }))
