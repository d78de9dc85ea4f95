// Pages of `each` with an index or in descending order are read on simulated hosts.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { ClientDialer } from '@quorate/core'
import { Blocking } from '@quorate/test-support/cluster/blocking'
import { expect, test } from 'vitest'
import { restoresOf } from '../../src/hosts/restore-register.ts'
import {
  ApplicationError,
  connectStore,
  defineStore,
  hostStore,
  serveStores,
} from '../../src/index.ts'
import type { EachResults, ServeStoresOptions } from '../../src/index.ts'
import type { CustomStore } from '../../src/store/hosted-store.ts'
import { TAGS } from '../../src/store/tags.ts'
import { listenerOf, repeatWithRecordsOnDisk, shardOf, simulated } from '../support/world.ts'
import type { World } from '../support/world.ts'

repeatWithRecordsOnDisk()

const SLOW = { timeoutMs: 40_000 }
const BY_SCORE = { index: 'byScore', ...SLOW } as const
const INDEXES = { byScore: ['score'], byTag: ['tags[]', 'score'] } as const

interface Code {
  /** Replaces the indexes, as another deployment would. */
  readonly indexes?: object
  readonly version?: number
  readonly runs?: string[]
  readonly blocking?: Blocking
}

function ticketsOf({ indexes = INDEXES, version = 1, runs = [], blocking }: Code = {}) {
  return defineStore({
    name: 'tickets',
    shards: 6,
    version,
    functionTimeoutMs: 4_000,
    perKey: { score: 0, tags: [] as string[] },
    indexes: indexes as typeof INDEXES,
    migrations:
      version === 1 ? {} : { 2: (ticket: { score: number }) => void (ticket.score *= -1) },
    commands: {
      set(ticket, score: number) {
        ticket.score = score
        ticket.tags = score % 2 === 0 ? ['even', 'all'] : ['all']
      },
    },
    queries: {
      score(ticket) {
        runs.push(this.key)
        return ticket.score
      },
      tenth: (ticket) => (ticket.score % 10 === 0 ? ticket.score : undefined),
      checked(ticket) {
        if (ticket.score === 2) throw new ApplicationError('two', { code: 'TWO' })
        return ticket.score
      },
      slow(ticket, ms: number, from: number, to: number) {
        if (ticket.score >= from && ticket.score <= to) blocking!.spend(this.key, ms)
        return ticket.score
      },
    },
  })
}

const connect = ({ sim }: World<unknown>) => {
  const { clock, random, dialer } = sim.client('client')
  return connectStore(ticketsOf(), ['a', 'b', 'c'], { clock, random, dialer })
}
type Remote = Awaited<ReturnType<typeof connect>>

interface Scene extends World<Remote> {
  readonly remote: Remote
  readonly runs: string[]
  readonly blocking: Blocking
  readonly deploy: (id: string, code: Code) => Promise<void>
  /** Makes a host the leader of every group. */
  readonly lead: (id: string) => Promise<void>
}

/** Keys sort in another order than their scores. Every third key has the hash tag `a`. */
const keyOf = (score: number): string => `${score % 3 === 0 ? '{a}' : 't'}/${9_000 - score}`
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at)
const entriesOf = (scores: readonly number[]): unknown[] => scores.map((one) => [keyOf(one), one])

/** Stores one record for each score below `count`. */
function scene(
  count: number,
  scenario: (scene: Scene) => Promise<void>,
  policy: Pick<ServeStoresOptions, 'allow'> = {},
): Promise<void> {
  const [shared, codes] = [{ runs: [], blocking: new Blocking() }, new Map<string, Code>()]
  return simulated(
    async (cluster) => {
      shared.blocking.install(cluster.host)
      const store = hostStore(cluster, ticketsOf({ ...shared, ...codes.get(cluster.host.id) }))
      await serveStores({ cluster, stores: [store], listener: listenerOf(cluster), ...policy })
      return store as Remote
    },
    async (world) => {
      const { on, sim, start, eventually } = world
      shared.blocking.sim = sim
      await Promise.all(upTo(count).map((score) => on('a').part.key(keyOf(score), SLOW).set(score)))
      const deploy: Scene['deploy'] = (id, code) => {
        codes.set(id, code)
        sim.crash(id)
        return start(id)
      }
      const lead: Scene['lead'] = (leader) =>
        eventually(async () => {
          await all(on(leader).part.each(SLOW).tenth())
          for (const id of 'abc'.replace(leader, ''))
            for (const { replica } of replicasOf(on(id).part))
              if (replica.consensus().leader === id) await replica.transferLeadership(leader)
          const leads = replicasOf(on(leader).part).map(({ program }) => program.isLeader)
          expect(leads).toEqual(upTo(6).map(() => true))
        })
      await scenario({ ...world, ...shared, deploy, lead, remote: await connect(world) })
    },
  )
}

const replicasOf = (store: object) => (store as CustomStore).handle.locals()

/** The entries, followed by the error if there is one. */
async function all(results: AsyncIterable<unknown>): Promise<unknown[]> {
  const seen: unknown[] = []
  try {
    for await (const entry of results) seen.push(entry)
  } catch (error) {
    seen.push(error)
  }
  return seen
}

/** Reads loops of `limit` results, each of which continues at the cursor of the one before. */
async function paged(
  limit: number,
  read: (options: { limit: number; after: string | undefined }) => EachResults<unknown>,
): Promise<unknown[]> {
  const seen: unknown[] = []
  for (let after: string | undefined; ;) {
    const loop = read({ limit, after })
    const page = await all(loop)
    expect(page.length).toBeLessThanOrEqual(limit)
    seen.push(...page)
    if (page.length < limit) return seen
    after = loop.cursor
  }
}

test('an index selects and orders records, in both directions and across cursors', () =>
  scene(300, async ({ on, remote }) => {
    const scores = upTo(300)
    for (const client of [remote, on('b').part]) {
      expect(await all(client.each(BY_SCORE).score())).toEqual(entriesOf(scores))
      const evens = { index: 'byTag', where: { 'tags[]': 'even' }, reverse: true, ...SLOW } as const
      const range = { score: { gt: 10, lte: 200, lt: undefined } }
      expect(await paged(20, (page) => client.each({ ...evens, range, ...page }).score())).toEqual(
        entriesOf(scores.filter((one) => one % 2 === 0 && one > 10 && one <= 200).reverse()),
      )
      expect(
        await paged(30, (page) => client.each({ ...BY_SCORE, prefix: '{a}', ...page }).score()),
      ).toEqual(entriesOf(scores.filter((one) => one % 3 === 0)))
      expect(await paged(7, (page) => client.each({ ...BY_SCORE, ...page }).tenth())).toEqual(
        entriesOf(scores.filter((one) => one % 10 === 0)),
      )
    }
  }))

test('reverse and limit work without an index, also at the ends of the order of keys', () =>
  scene(200, async ({ on, remote }) => {
    const odd = ['', 't', 't/', 't/\uffff', 't/\uffff\uffff', 't0', 'ä', '\uffff', '\uffffa']
    for (const key of odd) await remote.key(key).set(-1)
    const keys = [...odd, ...upTo(200).map(keyOf)].sort()
    for (const client of [remote, on('b').part])
      for (const prefix of ['', 't/', 't/\uffff', '\uffff', '{a}', 'none'])
        for (const reverse of [false, true]) {
          const found = await paged(90, (page) => client.each({ prefix, reverse, ...page }).score())
          const expected = keys.filter((key) => key.startsWith(prefix))
          expect(found.map((entry) => (entry as string[])[0])).toEqual(
            reverse ? expected.reverse() : expected,
          )
        }
  }))

test('a page takes one request per host and one barrier per shard, and queries only its records', () =>
  scene(120, async ({ on, runs, pass }) => {
    await pass(5_000)
    // A host's first call under a shard map checks the definition, and asks each shard separately.
    for (const id of 'abc') await all(on(id).part.each(BY_SCORE).score())
    const seen = { receivers: [] as string[], barriers: 0 }
    for (const id of 'abc')
      for (const shard of replicasOf(on(id).part)) {
        const { replica } = shard
        const [answer, readBarrier] = [shard.answer!.bind(shard), replica.readBarrier.bind(replica)]
        shard.answer = (request, timeoutMs) => {
          if (request[1] === TAGS.listOrdered || request[1] === TAGS.queryListed)
            seen.receivers.push(id)
          return answer(request, timeoutMs)
        }
        replica.readBarrier = (mode, options) => {
          if (mode === 'quorum') seen.barriers++
          return readBarrier(mode, options)
        }
      }
    const leaders = ['a', 'b', 'c'].filter((id) =>
      replicasOf(on(id).part).some(({ program }) => program.isLeader),
    )
    const tagged = (on('a').part as never as CustomStore).gateway.locate('{a}')
    const { leader } = shardOf(on('a').part, tagged).replica.consensus()
    for (const id of 'abc')
      for (const [prefix, hosts, barriers] of [
        ['{a}', [leader], 1],
        ['', leaders, 6],
      ] as const) {
        seen.barriers = seen.receivers.length = runs.length = 0
        await all(
          on(id)
            .part.each({ ...BY_SCORE, prefix, limit: 20 })
            .score(),
        )
        expect([seen.receivers.sort(), seen.barriers, runs.length]).toEqual([
          hosts.filter((host) => host !== id),
          barriers,
          20,
        ])
      }
  }))

test('a loop sees every finished command, although the replica of its host lags', () =>
  scene(12, async ({ on, lead }) => {
    await lead('b')
    const newest = { ...BY_SCORE, reverse: true, limit: 1 }
    for (let score = 100; score < 110; score++) {
      await on('b').part.key(keyOf(1)).set(score)
      expect(await all(on('a').part.each(newest).score())).toEqual([[keyOf(1), score]])
    }
  }))

test('an open loop and a cursor continue after a reshard and a crash', () =>
  scene(300, async ({ on, sim, remote, eventually, status }) => {
    const first = remote.each({ ...BY_SCORE, limit: 5 }).score()
    await all(first)
    const open = remote.each(BY_SCORE).score()
    await open.next()
    await on('a').cluster.admin.reshard(4, { store: 'tickets', ...SLOW })
    expect(await all(remote.each(BY_SCORE).score())).toEqual(entriesOf(upTo(300)))
    await eventually(async () => expect((await status('a'))!.reshard).toBeUndefined())
    sim.crash('a')
    expect(await all(open)).toEqual(entriesOf(upTo(300).slice(1)))
    const { part } = on('b')
    expect(
      await all(part.each({ ...BY_SCORE, after: first.cursor, prefix: '{a}' }).score()),
    ).toEqual(entriesOf(upTo(300).filter((one) => one > 4 && one % 3 === 0)))
    const before = part.each({ ...BY_SCORE, after: first.cursor, reverse: true })
    expect(await all(before.score())).toEqual(entriesOf([3, 2, 1, 0]))
  }))

test('an index answers while one host declares it, and is refused once none does', () =>
  scene(30, async ({ on, sim, start, remote, deploy, lead }) => {
    // This deployment gives the name to other fields.
    const changed = { indexes: { byScore: ['tags[]'] } }
    for (const id of 'ab') await deploy(id, changed)
    await lead('a')
    expect(await all(remote.each(BY_SCORE).score())).toEqual(entriesOf(upTo(30)))
    expect(await all(remote.each({ ...BY_SCORE, prefix: '{a}' }).score())).toHaveLength(10)
    sim.crash('c')
    const waiting = remote.each({ ...BY_SCORE, timeoutMs: 5_000 }).score()
    expect(await all(waiting)).toMatchObject([{ code: 'TIMEOUT' }])
    await start('c')
    expect(await all(on('c').part.each(BY_SCORE).score())).toEqual(entriesOf(upTo(30)))
    await deploy('c', changed)
    expect(await all(remote.each(BY_SCORE).score())).toMatchObject([
      { code: 'NOT_SUPPORTED', message: expect.stringContaining('has no index [score]: deploy') },
    ])
  }))

test('during a migration, an index has the order of the values that the query receives', () =>
  scene(30, async ({ remote, deploy, lead, eventually }) => {
    await deploy('a', { version: 2 })
    await lead('a')
    expect(await all(remote.each(BY_SCORE).score())).toEqual(entriesOf(upTo(30)))
    await deploy('b', { version: 2 })
    await eventually(async () => {
      for (const score of upTo(30).slice(1))
        expect(await remote.key(keyOf(score)).score()).toBe(-score)
    })
    await lead('c')
    const migrated = upTo(30).map((score) => [keyOf(score), 0 - score])
    expect(await all(remote.each(BY_SCORE).score())).toEqual(migrated.reverse())
    expect(await all(remote.each({ reverse: true, ...SLOW }).score())).toHaveLength(30)
  }))

test('a restore refuses the reads that may touch its records, even those that find none', () =>
  scene(12, async ({ on, remote }) => {
    const { host, name } = on('a').cluster
    const restoring = [{ code: 'UNAVAILABLE', details: { reason: 'restoring' } }]
    const restore = {
      backup: 1,
      sections: ['store-tickets'],
      id: 'x',
      pass: 1,
      stage: 'closed',
    } as const
    const closed = { version: 1, restore: { ...restore, prefix: 't/' } }
    await restoresOf(host, name).ask({ from: { version: 0 }, to: closed }, SLOW)
    const nothing = { ...BY_SCORE, range: { score: { lt: 0 } } }
    for (const id of 'abc') {
      const { part } = on(id)
      for (const prefix of ['', 't', 't/none']) {
        expect(await all(part.each({ ...nothing, prefix }).score())).toMatchObject(restoring)
        const reversed = part.each({ prefix, reverse: true, after: '' })
        expect(await all(reversed.score())).toMatchObject(restoring)
      }
    }
    const tagged = { ...BY_SCORE, prefix: '{a}' }
    expect(await all(remote.each(tagged).score())).toEqual(entriesOf([0, 3, 6, 9]))
    await restoresOf(host, name).ask({ from: closed, to: { version: 2, restore } }, SLOW)
    for (const client of [remote, on('b').part])
      expect(await all(client.each(tagged).score())).toMatchObject(restoring)
  }))

test('a gateway that does not announce ordered reads gets none, and another gateway serves them', () =>
  scene(12, async ({ sim }) => {
    const { clock, random, dialer: real } = sim.client('other')
    const outdated = new Set('abc')
    const dialer: ClientDialer = {
      dial: (address, events, ...rest) =>
        real.dial(
          address,
          {
            onClose: (...given) => events.onClose(...given),
            onFrame: (frame) => events.onFrame(outdated.has(address) ? withoutFlag(frame) : frame),
          },
          ...rest,
        ),
    }
    const options = { clock, random, dialer }
    const refusal = { code: 'NOT_SUPPORTED', message: expect.stringContaining('upgrade') }
    const client = await connectStore(ticketsOf(), ['a'], options)
    expect(await all(client.each(BY_SCORE).score())).toMatchObject([refusal])
    expect(await all(client.each({ reverse: true }).score())).toMatchObject([refusal])
    expect(await all(client.each({ limit: 2 }).score())).toHaveLength(2)
    const named = await connectStore<ReturnType<typeof ticketsOf>>('tickets', ['a'], options)
    expect(() => named.each(BY_SCORE)).toThrow(expect.objectContaining(refusal))
    outdated.delete('b')
    sim.crash('a')
    const later = await connectStore<ReturnType<typeof ticketsOf>>('tickets', ['b'], options)
    expect(await all(later.each(BY_SCORE).score())).toEqual(entriesOf(upTo(12)))
  }))

/** Renames the field `readsOrdered` of a welcome. */
function withoutFlag(frame: Uint8Array): Uint8Array {
  const name = 'readsOrdered'
  const at = frame.findIndex(
    (_, from) => String.fromCharCode(...frame.subarray(from, from + name.length)) === name,
  )
  const copy = new Uint8Array(frame)
  if (at >= 0) copy.set(encodeUtf8('x'), at)
  return copy
}

test('a leader that does not know the requests fails the loop with the remedy', () =>
  scene(12, async ({ on, lead }) => {
    await lead('b')
    for (const shard of replicasOf(on('b').part)) {
      const answer = shard.answer!.bind(shard)
      shard.answer = (request, timeoutMs) =>
        answer(request[1] === TAGS.listOrdered ? request.with(1, 99) : request, timeoutMs)
    }
    for (const options of [BY_SCORE, { reverse: true }])
      expect(await all(on('a').part.each(options).score())).toMatchObject([
        { code: 'NOT_SUPPORTED', message: expect.stringContaining('upgrade') },
      ])
  }))

test('allow sees every key before its query runs, and a cursor reveals no refused key', () => {
  const refused = new Set<string | undefined>()
  return scene(
    30,
    async ({ remote, runs }) => {
      refused.add(keyOf(6))
      for (const [prefix, scores] of [
        ['', upTo(6)],
        ['{a}', [0, 3]],
      ] as const) {
        runs.length = 0
        const loop = remote.each({ ...BY_SCORE, prefix }).score()
        expect(await all(loop)).toMatchObject([...entriesOf(scores), { code: 'UNAUTHORIZED' }])
        expect(runs.toSorted()).toEqual(scores.map(keyOf).sort())
        expect(textOf(loop.cursor)).toContain(keyOf(scores.at(-1)!))
      }
    },
    { allow: async ({ key }) => !refused.has(key) },
  )
})

const textOf = (cursor = ''): string =>
  decodeUtf8(Buffer.from(cursor.split('.')[1]!, 'base64url').filter((byte) => byte < 128))

test('a page is never empty because of other keys, so its cursor has the prefix', () =>
  scene(0, async ({ on }) => {
    const { part } = on('a')
    await Promise.all(upTo(1_500).map((score) => part.key(`{a}/${score}`, SLOW).set(score)))
    for (const score of [1_400, 1_450]) await part.key(`{a}/rare/${score}`).set(score)
    const options = { ...BY_SCORE, prefix: '{a}/rare', limit: 1 }
    const page = await (part as never as CustomStore).eachPage('score', [], options)
    expect(page.values).toEqual([1_400])
    expect(textOf(page.next)).toContain('{a}/rare/1400')
  }))

test('a record that leaves the range between the listing and its query is left out', () => {
  let onPermit = async (): Promise<void> => {}
  return scene(
    3,
    async ({ on, remote, pass }) => {
      onPermit = () =>
        on('a')
          .part.key(keyOf(1))
          .set(50)
          .then(() => pass(1_000))
      const low = remote.each({ ...BY_SCORE, range: { score: { lt: 10 } } })
      expect(await all(low.score())).toEqual(entriesOf([0, 2]))
    },
    { allow: async ({ key }) => key !== keyOf(1) || onPermit().then(() => true) },
  )
})

test('a query that throws names the key, and its cursor skips the record', () =>
  scene(5, async ({ remote }) => {
    const seen = await all(remote.each(BY_SCORE).checked())
    expect(seen).toMatchObject([...entriesOf([0, 1]), { code: 'TWO', key: keyOf(2) }])
    const after = (seen[2] as { cursor: string }).cursor
    expect(await all(remote.each({ ...BY_SCORE, after }).checked())).toEqual(entriesOf([3, 4]))
  }))

test('a query that blocks its host still completes', () =>
  scene(12, async ({ remote }) => {
    expect(await all(remote.each(BY_SCORE).slow(2_500, 7, 7))).toEqual(entriesOf(upTo(12)))
  }))

test.each([
  ['an index', BY_SCORE, 0],
  ['a reversed index', { ...BY_SCORE, reverse: true }, 29],
  ['reversed keys', { reverse: true, ...SLOW }, 0],
] as const)('an endless query over %s blocks a host once', (_, options, first) =>
  scene(30, async ({ on, remote, blocking }) => {
    for (const client of [remote, on('b').part, on('c').part])
      expect(await all(client.each(options).slow(1e9, 0, 99))).toMatchObject([
        { code: 'LIMIT_EXCEEDED', key: keyOf(first) },
      ])
    expect(blocking.long()).toHaveLength(1)
  }),
)

test.each([false, true])(
  'after a record was stopped, no shard runs the later records of its page (reverse: %s)',
  (reverse) =>
    scene(41, async ({ remote, blocking }) => {
      const [from, to] = reverse ? [0, 20] : [20, 40]
      const read = (range: object) =>
        all(remote.each({ ...BY_SCORE, reverse, range: { score: range } }).slow(1e9, from, to))
      const stopped = { code: 'LIMIT_EXCEEDED', key: keyOf(20) }
      expect(await read({ gte: from, lte: to })).toMatchObject([stopped])
      const earlier = upTo(20).map((at) => (reverse ? 40 - at : at))
      expect(await read({})).toMatchObject([...entriesOf(earlier), stopped])
      expect(blocking.long()).toHaveLength(1)
    }),
)
