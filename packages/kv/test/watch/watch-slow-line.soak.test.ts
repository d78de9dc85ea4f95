// A watch that is behind in many shards, on a line that needs longer for their pages than a poll has.
import { createRandom } from '@quorate/core'
import type { ClientListener, Clock, Connection } from '@quorate/core'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { outcomeOf, pass } from '@quorate/test-support/time/outcome'
import { StillHosts } from '@quorate/test-support/kv/still-hosts'
import { describe, expect, test } from 'vitest'
import { connect, serveKv } from '../../src/index.ts'
import type { HostedKv } from '../../src/index.ts'

/** As for WebSockets. */
const QUEUE_BYTES_MAX = 8_388_608
const consensus = raft({
  electionTimeoutMs: 2_000,
  heartbeatIntervalMs: 500,
  hibernateAfterMs: 3_000,
})

/** Makes listeners whose answers share one line. */
function slowLine(clock: Clock, bytesPerMs: number) {
  let freeMs = 0
  const slowed = (connection: Connection): Connection => {
    let queued = 0
    let waiter: (() => void) | undefined
    return {
      close: (reason) => connection.close(reason),
      mustWait(bytes, onRoom) {
        if (queued === 0 || queued + bytes <= QUEUE_BYTES_MAX) return false
        waiter = onRoom
        return true
      },
      send(frame) {
        queued += frame.length
        freeMs = Math.max(freeMs, clock.now()) + frame.length / bytesPerMs
        clock.setTimer(freeMs - clock.now(), () => {
          queued -= frame.length
          connection.send(frame)
          const onRoom = waiter
          waiter = undefined
          onRoom?.()
        })
        return 'queued'
      },
    }
  }
  return (listener: ClientListener): ClientListener => {
    const start = listener.start.bind(listener)
    listener.start = (context, accept) => start(context, (connection) => accept(slowed(connection)))
    return listener
  }
}

/** Writes 20 MB, and reads them by a watch from before. */
async function expectToCatchUp(
  hosts: StillHosts,
  kv: HostedKv,
  watcher: Pick<HostedKv, 'watch'>,
): Promise<void> {
  const { clock } = hosts
  const first = kv.watch()[Symbol.asyncIterator]().next()
  await pass(clock, 8_000, 100)
  await hosts.run(kv.put('first', 'v'))
  const after: string | undefined = (await hosts.run(first)).value?.token
  const keys = Array.from({ length: 200 }, (_, at) => `k${at}`)
  await hosts.run(Promise.all(keys.map((key) => kv.put(key, new Uint8Array(100_000)))))

  const seen: string[] = []
  const read = async (): Promise<void> => {
    for await (const event of watcher.watch({ after })) {
      if (seen.push(event.keyText()) === keys.length) return
    }
  }
  const reading = outcomeOf(read())
  for (let minute = 0; minute < 15 && reading.state === 'waits'; minute++) {
    await pass(clock, 60_000, 500)
  }
  expect(seen.toSorted()).toEqual(keys.toSorted())
}

describe('on a slow line', () => {
  test.each([
    { ids: ['a'], mbits: 1 },
    { ids: ['a', 'b', 'c'], mbits: 4 },
  ])('a watch catches up through $mbits Mbit/s from the hosts $ids', async ({ ids, mbits }) => {
    const hosts = new StillHosts(...ids)
    const { clock, network } = hosts
    const onLine = slowLine(clock, mbits * 125)
    const partitioner = hashRing({ members: ids, shards: 16, replicas: ids.length })
    const stores: HostedKv[] = []
    for (const id of ids) {
      const kv = await hosts.store(id, { partitioner, consensus })
      stores.push(kv)
      await hosts.run(serveKv({ kv, listener: onLine(network.listener(id)), advertise: id }))
    }
    const kv = stores[0] as HostedKv
    const options = { addresses: ids, dialer: network.dialer(), clock, random: createRandom(1) }
    const client = await hosts.run(connect(options))
    await expectToCatchUp(hosts, kv, client)
  })

  /** Three hosts with 16 shards, and one without replicas that gets their frames through 4 Mbit/s. */
  async function withFarHost() {
    const members = ['a', 'b', 'c']
    const hosts = new StillHosts(...members, 'far')
    const { clock, network } = hosts
    const makeTransport = network.transport.bind(network)
    let freeMs = 0
    network.transport = () => {
      const transport = makeTransport()
      const send = transport.send.bind(transport)
      let queued = 0
      transport.send = (to, frame, lane) => {
        if (to !== 'far') return send(to, frame, lane)
        const { length } = frame
        if (queued + length > QUEUE_BYTES_MAX) return 'dropped'
        const copy = frame.slice()
        queued += length
        freeMs = Math.max(freeMs, clock.now()) + length / 500
        clock.setTimer(freeMs - clock.now(), () => {
          queued -= length
          send(to, copy, lane)
        })
        return 'queued'
      }
      return transport
    }
    const options = { partitioner: hashRing({ members, shards: 16, replicas: 3 }), consensus }
    const kv = await hosts.store('a', options)
    for (const id of ['b', 'c']) await hosts.store(id, options)
    return { hosts, kv, far: await hosts.store('far', options) }
  }

  test('a watch on a host without replicas catches up through 4 Mbit/s', async () => {
    const { hosts, kv, far } = await withFarHost()
    await expectToCatchUp(hosts, kv, far)
  })

  test('a watch that such a host passes on for a client catches up too', async () => {
    const { hosts, kv, far } = await withFarHost()
    const { clock, network } = hosts
    await hosts.run(serveKv({ kv: far, listener: network.listener('far') }))
    const options = { addresses: ['far'], dialer: network.dialer(), clock, random: createRandom(1) }
    await expectToCatchUp(hosts, kv, await hosts.run(connect(options)))
  })
})
