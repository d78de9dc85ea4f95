// A host validates the requests of remote clients, and sets their user itself.
import { createRandom, encodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import { WELCOME_RECORD } from '../../src/rpc/frames.ts'
import { defineStore, hostStore, serveStores } from '../../src/index.ts'
import { storeCodec } from '../../src/store/remote/protocol.ts'
import type { StoreRequest } from '../../src/store/remote/protocol.ts'
import { checkedCommands, checkedQuery, requestsIn } from '../../src/store/remote/untrusted.ts'
import { listenerOf, simulated } from '../support/world.ts'

const CALL = {
  type: 'call',
  session: '1-7',
  seq: 2,
  floor: 1,
  name: 'add',
  args: { 0: 1, length: 1 },
}
const OPEN = { type: 'open', nonce: 7 }
const checked = (request: unknown, user?: string): unknown =>
  JSON.parse(JSON.stringify(checkedCommands([JSON.stringify(request)], user)[0]))

test("a client's user, initial state and unknown fields are dropped", () => {
  const forged = { user: 'root', initial: { count: 9 }, base: 1 }
  expect(checked({ ...CALL, ...forged })).toEqual(CALL)
  expect(checked({ ...OPEN, ...forged }, 'ada')).toEqual({ ...OPEN, user: 'ada' })
  expect(checkedQuery('{"name":"q","args":[],"call":"7-1"}', 'ann')[0]).toMatch(/^{"call":"7-1",/)
  expect(checkedQuery('{"call":{},"user":"root",\n"name":"q","args":[]}', undefined)[0]).toBe(
    '{"name":"q","args":{"length":0}}',
  )
})

test('the parsed arguments of a command equal those of its JSON', () => {
  const line = JSON.stringify({ ...CALL, args: 0 }).replace(
    '"args":0',
    '"args":[[1e999,-0],-1e999,-0]',
  )
  const [{ args }] = checkedCommands([line], undefined) as [{ args: ArrayLike<unknown> }]
  expect(Array.from(args)).toEqual([[null, 0], null, 0])
})

test('requests of another shape are refused', () => {
  const wrong = {
    type: ['page', 'declare', 'claim', 'open'],
    session: ['1-7@root', '1'.repeat(99), ['1-7']],
    seq: [0, 1.5, '2', 2 ** 53],
    floor: [3, null],
    name: [['add'], 'x'.repeat(257)],
    args: [null, 'abc', { length: 257 }, JSON.parse('['.repeat(102) + ']'.repeat(102)) as unknown],
  }
  for (const [field, values] of Object.entries(wrong))
    for (const value of values)
      expect(() => checked({ ...CALL, [field]: value })).toThrow(/malformed|at most/)
  const many = Array.from({ length: 257 }, () => JSON.stringify(OPEN)).join('\n')
  expect(() => requestsIn(encodeUtf8(many))).toThrow('more than 256')
})

test("an operator's hello that names a store is refused by allow, despite allowCluster", () => {
  const counter = defineStore({ name: 'counter', initial: { count: 0 }, commands: {} })
  return simulated(
    async (cluster) => {
      const stores = [hostStore(cluster, counter)]
      const policies = { allow: () => false, allowCluster: () => true }
      await serveStores({ ...policies, cluster, stores, listener: listenerOf(cluster) })
      return stores[0]!
    },
    async ({ sim, on, pass }) => {
      await on('a').cluster.refresh()
      const { dialer } = sim.client('client')
      const outcomes: unknown[] = []
      for (const store of ['', 'counter']) {
        const codec = storeCodec(store, true)
        const onFrame = (frame: Uint8Array): void =>
          codec.read(frame, (id, reply) => {
            if (id !== WELCOME_RECORD) return
            outcomes.push(reply.ok ? codec.readWelcome(reply.body, 'a').stores : reply.error.code)
          })
        ;(await dialer.dial('a', { onFrame, onClose() {} })).send(codec.hello())
        await pass(500)
      }
      expect(outcomes).toEqual([[], 'UNAUTHORIZED'])
    },
  )
})

test('mutated frames get typed errors, and the store keeps working', () => {
  const counter = defineStore({
    name: 'counter',
    initial: { count: 0 },
    commands: { add: (state) => ++state.count },
  })
  const random = createRandom(Number(process.env.SOAK_SEED ?? 1))
  const codec = storeCodec('counter')
  const samples: [StoreRequest['kind'], string][] = [
    ['commands', JSON.stringify(OPEN)],
    ['commands', JSON.stringify(CALL)],
    ['query', JSON.stringify(CALL)],
    ['stream', '\0\0\0'],
    ['locate', 'key'],
    ['list-timers', '{"limit":1,"shard":0}'],
    ['cancel-timer', '{"kind":"timer","shard":0,"id":"t"}'],
  ]
  const mutated = (id: number): Uint8Array => {
    const [kind, text] = samples[random.below(samples.length)]!
    const writer = codec.writer()
    writer.request(id, '', { kind, shard: 0, timeoutMs: 1_000, payload: encodeUtf8(text) })
    const frame = writer.take()
    for (let left = random.below(3); left > 0; left--)
      frame[random.below(frame.length)] = random.below([8, 128, 256][random.below(3)]!)
    return frame
  }
  return simulated(
    async (cluster) => {
      const store = hostStore(cluster, counter)
      await serveStores({
        allowAdmin: () => true,
        allowCluster: () => true,
        cluster,
        stores: [store],
        listener: listenerOf(cluster),
      })
      return store
    },
    async ({ sim, on, pass }) => {
      await on('a').cluster.refresh()
      const { dialer } = sim.client('client')
      const outcomes = new Set<string>()
      const onFrame = (frame: Uint8Array): void =>
        codec.read(
          frame,
          (_, reply) =>
            void outcomes.add(reply.ok ? 'ok' : `${reply.error.code} ${reply.error.message}`),
        )
      for (let round = 0; round < 500; round++) {
        const connection = await dialer.dial('a', { onFrame, onClose() {} })
        if (round % 10 > 0) connection.send(codec.hello())
        for (let id = 1; id < 7; id++) await pass(5).then(() => connection.send(mutated(id)))
      }
      await pass(2_000)
      expect(outcomes).toContain('MALFORMED malformed store request: an invalid session')
      // An untyped error would arrive as OUTCOME_UNKNOWN with its own message.
      const expected =
        /^(ok|MALFORMED|INVALID_ARGUMENT|NOT_SUPPORTED|WIRE_VERSION|UNAVAILABLE|TIMEOUT)|no answer/
      expect([...outcomes].filter((outcome) => !expected.test(outcome))).toEqual([])
      const count = await on('a').part.shard(0).add()
      expect(await on('b').part.shard(0).add()).toBe(count + 1)
      await sim.compareStates()
    },
  )
})
