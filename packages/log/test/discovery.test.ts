// A topic client finds hosts that are not among its addresses, and uses only those of its own log.
import type { ClientDialer } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connectLog } from '../src/index.ts'
import { numbered, pack, unnumbered, unpack } from '../src/wire/message.ts'
import type { Message } from '../src/wire/message.ts'
import type { Endpoint, NamedEndpoint } from '../src/wire/requests.ts'
import { simulated } from './support/sim-log.ts'

test.each([false, true])(
  'a client outlives its only address and a restart of the other hosts (managed: %s)',
  (isManaged) =>
    simulated({ isManaged }, async ({ log, cluster, connect, pass }) => {
      await log.createTopic('t')
      await pass(6_000)
      const client = await connect('one', ['a'])
      await pass(1_000)
      for (const id of 'abc') cluster.crash(id)
      for (const id of 'bc') cluster.start(id)
      expect(await client.log.append('t', [{ value: 'x' }], { timeoutMs: 30_000 })).toMatchObject([
        { offset: 0 },
      ])
    }),
)

test('the disk id of a host is that of its storage', async () => {
  const storage = Object.assign(memoryStorage(), { identity: () => ({ store: 'disk', epoch: 1 }) })
  await using host = await createHost({ id: 'a', storage, transport: memoryNetwork().transport() })
  expect(host.diskId).toBe('disk')
})

const SEED = 'wss://a'
const B = { id: 'b', instance: 'b1', diskId: 'disk-b', address: 'wss://b' }

/** A client of a mock host that advertises one other host. `actual` responds at every other address. */
async function mocked(advertised: NamedEndpoint, actual: Endpoint) {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const network = { endpoints: [advertised], dials: [] as string[], isDown: false, freeze() {} }
  const dial: ClientDialer['dial'] = async (address, handlers) => {
    network.dials.push(address)
    if (address === SEED && network.isDown) throw new QuorateError('UNAVAILABLE', 'down')
    let isFrozen = false
    if (address === SEED) network.freeze = () => void (isFrozen = true)
    return {
      close() {},
      send(frame) {
        const { head, body } = unnumbered(frame) as Message<number>
        const { endpoints } = network
        const replies = {
          endpoint: address === SEED ? { instance: 'a1' } : actual,
          hosts: { members: endpoints.map(({ id }) => id), endpoints },
          topics: { topics: [address] },
        }
        const reply = numbered(
          head,
          pack(replies[unpack<{ op: keyof typeof replies }>(body).head.op]),
        )
        if (!isFrozen) queueMicrotask(() => handlers.onFrame(reply))
        return 'queued'
      },
    }
  }
  const log = await connectLog({ addresses: [SEED], dialer: { dial } })
  onTestFinished(() => log.close())
  /** The address that serves a call, or its error code. */
  const call = async (timeoutMs = 10_000): Promise<unknown> => {
    const outcome = log.topics({ timeoutMs }).then(
      ([address]) => address,
      (error: unknown) => (error as QuorateError).code,
    )
    await vi.advanceTimersByTimeAsync(10_000)
    return outcome
  }
  return { network, call }
}

test.each<[string, NamedEndpoint, Endpoint, string]>([
  ['the advertised host', B, { instance: 'b1' }, B.address],
  ['that host after a restart', B, { ...B, instance: 'b2' }, B.address],
  ['no host of another cluster', B, { instance: 'x', diskId: 'x' }, 'TIMEOUT'],
  ['no unknown host without a disk id', { ...B, diskId: undefined }, { instance: 'x' }, 'TIMEOUT'],
  ['no address without TLS', { ...B, address: 'ws://b' }, B, 'TIMEOUT'],
])('a client whose host freezes uses %s', async (_, advertised, actual, outcome) => {
  const { network, call } = await mocked(advertised, actual)
  network.isDown = true
  network.freeze()
  expect(await call()).toBe(outcome)
  expect(network.dials).not.toContain('ws://b')
})

test('a removed host is not dialled', async () => {
  const { network, call } = await mocked(B, B)
  await call()
  network.endpoints = []
  await call()
  network.freeze()
  await call()
  expect(network.dials).toEqual([SEED, SEED])
})

test('a frozen connection is replaced even if its call has timed out earlier', async () => {
  const { network, call } = await mocked(B, B)
  network.freeze()
  expect([await call(100), await call(100)]).toEqual(['TIMEOUT', SEED])
})
