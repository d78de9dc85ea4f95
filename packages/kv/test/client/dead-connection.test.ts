// The only connection of a client delivers nothing and stays open, as it can in a browser. The host accepts no second
// connection beside it, so the client has to decide when to close it.
import { createRandom } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'

/** A client of one host. Its first connection holds back what is sent while `line.isDown`. */
async function connected() {
  const hosts = new StillHosts('a')
  const { clock, network } = hosts
  await hosts.run(serveKv({ kv: await hosts.store('a'), listener: network.listener('clients') }))
  const line = { dials: 0, isDown: false, held: [] as (() => void)[] }
  let isOpen = false
  const dialer: ClientDialer = {
    async dial(address, handlers, options) {
      if (isOpen) throw new Error('too many connections')
      isOpen = true
      const isFirst = ++line.dials === 1
      const connection = await network.dialer().dial(address, handlers, options)
      return {
        close(reason) {
          isOpen = false
          connection.close(reason)
        },
        send(frame) {
          if (!isFirst || !line.isDown) return connection.send(frame)
          line.held.push(() => connection.send(frame))
          return 'queued'
        },
      }
    },
  }
  const options = { addresses: ['clients'], dialer, clock, random: createRandom(5) }
  const client = await hosts.run(connect(options))
  await hosts.run(client.put('k', 'v'))
  /** Writes some times, for up to 20 seconds each; returns which of them succeeded. */
  const write = async (times: number): Promise<readonly boolean[]> => {
    const outcomes: boolean[] = []
    while (outcomes.length < times) {
      const put = hosts.run(client.put('k', 'v', { timeoutMs: 20_000 }))
      outcomes.push(await put.then(() => true).catch(() => false))
    }
    return outcomes
  }
  return { client, clock, line, write }
}

test('a dead connection is replaced', async () => {
  const { line, write } = await connected()
  line.isDown = true
  expect(await write(6)).toEqual([false, false, false, false, true, true])
  expect(line.dials).toBe(2)
})

test('a connection that answers after 80 seconds is kept, again and again', async () => {
  const { clock, line, write } = await connected()
  for (let stall = 0; stall < 2; stall++) {
    line.isDown = true
    expect(await write(4)).toEqual([false, false, false, false])
    line.isDown = false
    for (const send of line.held.splice(0)) send()
    await pass(clock, 1_000, 50)
    expect(await write(1)).toEqual([true])
  }
  expect(line.dials).toBe(1)
})

test('a call with a long time limit keeps the connection until its own end', async () => {
  const { client, clock, line, write } = await connected()
  line.isDown = true
  const put = outcomeOf(client.put('k', 'v', { timeoutMs: 130_000 }))
  await pass(clock, 125_000, 250)
  expect([put.state, line.dials]).toEqual(['waits', 1])
  await pass(clock, 6_000, 250)
  expect([await write(1), line.dials]).toEqual([[true], 2])
})

test('a call without a time limit keeps the connection only until it is aborted', async () => {
  const { client, clock, line, write } = await connected()
  line.isDown = true
  const stop = new AbortController()
  const get = outcomeOf(client.get('k', { timeoutMs: Infinity, signal: stop.signal }))
  await pass(clock, 120_000, 250)
  expect([get.state, line.dials]).toEqual(['waits', 1])
  stop.abort()
  expect([await write(2), line.dials]).toEqual([[true, true], 2])
})

test('a call that has waited for its connection gets an answer that takes two minutes', async () => {
  const hosts = new StillHosts('a')
  const { clock, network } = hosts
  await hosts.run(serveKv({ kv: await hosts.store('a'), listener: network.listener('clients') }))
  let lose = (): void => {}
  const dialer: ClientDialer = {
    async dial(address, handlers, options) {
      await new Promise<void>((resolve) => void clock.setTimer(1_000, resolve))
      const connection = await network.dialer().dial(address, handlers, options)
      lose = () => handlers.onClose('lost')
      let freeAtMs = 0
      return {
        close: (reason) => connection.close(reason),
        send(frame) {
          // One byte in a millisecond, in order.
          freeAtMs = Math.max(freeAtMs, clock.now()) + frame.length
          clock.setTimer(freeAtMs - clock.now(), () => connection.send(frame))
          return 'queued'
        },
      }
    },
  }
  const options = { addresses: ['clients'], dialer, clock, random: createRandom(5) }
  const client = await hosts.run(connect(options))
  await hosts.run(client.put('k', 'v'))
  lose()
  const put = outcomeOf(client.put('k', new Uint8Array(120_000), { timeoutMs: 200_000 }))
  await pass(clock, 130_000, 250)
  expect(put.state).toBe('done')
})
