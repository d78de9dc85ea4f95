// A store of automatic ranges grows, and goes from 3 to 5 hosts and back, under constant writes. Only the split size differs
// from the defaults. SOAK_SEED chooses another schedule.
import { sleep } from '@quorate/core/internal'
import { connect, createKv, serveKv } from '@quorate/kv'
import type { KvClient, ShardMap } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { rangeTable } from '@quorate/ring'
import { simCluster } from '@quorate/sim'
import type { SimClient, SimCluster } from '@quorate/sim'
import { expect, test } from 'vitest'
import { sampledCases } from '../sample.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)
const THREE = ['a', 'b', 'c']
const FIVE = [...THREE, 'd', 'e']
const SPLIT_BYTES = 32_768
const WRITERS = 2
const THINK_MS = 400

const valueOf = (key: string): string => key.padEnd(2_000, '.')

class Growth {
  readonly #client: KvClient
  readonly #place: SimClient
  readonly acknowledged: string[] = []
  isWriting = true
  #count = 0

  constructor(client: KvClient, place: SimClient) {
    this.#client = client
    this.#place = place
  }

  async write(order: string): Promise<void> {
    const { random, clock } = this.#place
    while (this.isWriting) {
      const prefix = order === 'random' ? random.uint32().toString(16) : ''
      const key = `${prefix}/${String(this.#count++).padStart(6, '0')}`
      await this.#client.put(key, valueOf(key))
      this.acknowledged.push(key)
      await sleep(clock, THINK_MS)
    }
  }

  /** Checks the size of every shard each second, until a condition holds. */
  async until(holds: (map: ShardMap) => boolean | Promise<boolean>): Promise<ShardMap> {
    for (;;) {
      await sleep(this.#place.clock, 1_000)
      for (const { bytes } of (await this.#client.status()).shards)
        if (bytes > 4 * SPLIT_BYTES) throw new Error(`a shard has grown to ${bytes} bytes`)
      const map = await this.#client.admin.placement()
      if (await holds(map)) return map
    }
  }

  /** Waits until these hosts have had all shards, and bytes within 20% of their mean, for five seconds in a row. */
  async expectBalanced(hosts: readonly string[]): Promise<void> {
    let seconds = 0
    await this.until(async () => {
      const { shards } = await this.#client.status()
      const loads = hosts.map((id) =>
        shards.reduce((sum, { voters, bytes }) => sum + (voters.includes(id) ? bytes : 0), 0),
      )
      const mean = loads.reduce((sum, load) => sum + load) / hosts.length
      const haveAll = shards.every(({ voters }) => voters.every((id) => hosts.includes(id)))
      seconds = haveAll && loads.every((load) => Math.abs(load / mean - 1) < 0.2) ? seconds + 1 : 0
      return seconds === 5
    })
  }
}

async function withStore(
  splits: readonly string[],
  steps: (growth: Growth, client: KvClient, cluster: SimCluster) => Promise<void>,
): Promise<void> {
  const cluster = await simCluster({
    seed,
    hosts: FIVE,
    async program(host, { listener }) {
      const kv = await createKv({
        host,
        consensus: raft(),
        partitioner: rangeTable({ members: THREE, replicas: 3, splits }),
        managed: { ranges: { splitBytes: SPLIT_BYTES, loadSplitsNeedSpareHost: true } },
        quotaBytes: Infinity,
      })
      await serveKv({ kv, listener, advertise: host.id })
    },
  })
  for (const id of FIVE) cluster.start(id)
  await cluster.run(5_000)
  const place = cluster.client('writer')
  const { dialer, clock, random } = place
  let isDone = false
  connect({ addresses: FIVE, dialer, clock, random })
    .then((client) => steps(new Growth(client, place), client, cluster))
    .then(
      () => void (isDone = true),
      (error: unknown) => cluster.fail(error),
    )
  await cluster.run(180_000, () => isDone)
  cluster.close()
  if (cluster.failure !== undefined) throw cluster.failure.error
  expect(isDone, 'all steps have ended').toBe(true)
}

test.each(sampledCases(['ascending', 'random']))(
  `%s keys: shards stay small, hosts even, and no write fails, SOAK_SEED=${seed}`,
  (order) =>
    withStore([], async (growth, client, cluster) => {
      const writers = Array.from({ length: WRITERS }, () =>
        growth.write(order).catch((error: unknown) => cluster.fail(error)),
      )
      await growth.until(({ shards }) => shards.length >= 10)
      for (const id of ['d', 'e']) await client.admin.join(id)
      await growth.expectBalanced(FIVE)
      for (const id of ['a', 'd']) await client.admin.drain(id)
      await growth.expectBalanced(['b', 'c', 'e'])
      await growth.until(({ map }) => map?.hosts.join() === 'b,c,e')
      for (const id of ['a', 'd']) {
        await client.admin.leave(id)
        cluster.destroy(id)
      }
      growth.isWriting = false
      await Promise.all(writers)
      const found: string[] = []
      for await (const entry of client.scan()) found.push(entry.text())
      expect(found).toEqual(growth.acknowledged.toSorted().map(valueOf))
    }),
)

test(`ranges of uneven size are balanced by bytes, as planned during a pause, SOAK_SEED=${seed}`, () =>
  withStore(['1', '2', '3', '4', '5', '6', '7', '8', '9'], async (growth, client) => {
    await client.admin.pause()
    for (let range = 0; range < 10; range++)
      await client.put(String(range), new Uint8Array(range < 3 ? 32_000 : 8_000))
    for (const id of ['d', 'e']) await client.admin.join(id)
    await growth.until(async () =>
      (await client.admin.plan()).some(({ reason }) => reason.includes('bytes')),
    )
    await client.admin.resume()
    await growth.expectBalanced(FIVE)
    const resting = await growth.until(({ shards }) => shards.every(({ move }) => !move))
    await growth.expectBalanced(FIVE)
    expect(await client.admin.placement()).toEqual(resting)
    expect(await client.admin.plan()).toEqual([])
  }))
