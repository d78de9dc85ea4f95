// The answer to a call of a host's earlier start never answers a call of its next start.
import { settlingClock } from '@quorate/test-support/time/settling-clock'
import { scriptedStorage } from '@quorate/test-support/runtime/scripted-storage'
import { createWires } from '@quorate/test-support/runtime/wires'
import { expect, test } from 'vitest'
import { ByteWriter, createRandom, decodeUtf8, encodeUtf8 } from '@quorate/core'
import { createHost } from '@quorate/runtime'
import type { Host } from '@quorate/runtime'
import { writeCall } from '../../src/rpc/frame.ts'

/** Host b, which echoes or fails each request when the test says so. */
async function slowEcho() {
  const clock = settlingClock()
  const wires = createWires(clock)
  const start = async (id: string): Promise<Host> => {
    const parts = { storage: scriptedStorage(), transport: wires.transport(id) }
    const host = await createHost({ id, clock, random: createRandom(1), ...parts })
    await clock.advance(1)
    return host
  }
  const held = new Map<string, Record<'result' | 'failure', () => void>>()
  const server = await start('b')
  server.serve('echo', (request) => {
    return new Promise((resolve, reject) => {
      held.set(decodeUtf8(request), {
        result: () => resolve(request),
        failure: () => reject(new Error('it failed')),
      })
    })
  })
  const answer = async (text: string, kind: 'result' | 'failure' = 'result'): Promise<void> => {
    await clock.settle()
    expect([...held.keys()]).toContain(text)
    held.get(text)?.[kind]()
    await clock.settle()
  }
  return { clock, wires, start, answer }
}

/** The first call of each start of a host that always counts from 1. */
function firstCall(text: string): Uint8Array {
  const writer = new ByteWriter()
  writer.uint8(1)
  writeCall(writer, 1, 'echo', encodeUtf8(text))
  return writer.finish()
}

test('a restarted host ignores the answer to a call of its earlier start', async () => {
  const { clock, wires, start, answer } = await slowEcho()
  const earlier = await start('a')
  const old = earlier.call('b', 'echo', encodeUtf8('old'))
  await answer('old')
  await old
  const oldAnswer = wires.sent.at(-1)?.frame as Uint8Array
  await Promise.all([earlier.close(), clock.settle()])

  const restarted = await start('a')
  const call = restarted.call('b', 'echo', encodeUtf8('new'))
  wires.inject('b', 'a', oldAnswer)
  await answer('new')
  expect(decodeUtf8(await call)).toBe('new')
})

test.each([
  { kind: 'result', states: ['unreachable', 'reachable'] },
  { kind: 'failure', states: ['unreachable', 'reachable'] },
  { kind: 'result', states: ['reachable'] },
] as const)('a $kind is not sent on a later connection: $states', async ({ kind, states }) => {
  const { wires, start, answer } = await slowEcho()
  await start('a')
  wires.inject('a', 'b', firstCall('old'))
  for (const state of states) wires.tell('b', 'a', state)
  wires.inject('a', 'b', firstCall('new'))
  await answer('old', kind)
  expect(wires.sent).toEqual([])
  await answer('new')
  expect(wires.sent).toHaveLength(1)
})
