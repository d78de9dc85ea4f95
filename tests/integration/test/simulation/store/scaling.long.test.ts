// Scaling, repair and stuck moves as an operator sees them, on simulated hosts. SOAK_SEED chooses another schedule.
import { silentLogger } from '@quorate/core'
import type { KvClient, ShardMap } from '@quorate/kv'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { describe, expect, test } from 'vitest'
import { SimKvClients } from './clients.ts'
import { judgeHistory, kvHistory } from './history.ts'
import type { Algorithm, SimKv, SimKvOptions } from './store.ts'
import { simKv } from './store.ts'
import { sampledCases } from '../sample.ts'

const seed = Number(process.env.SOAK_SEED ?? 1)
const timing = { electionTimeoutMs: 1_500, heartbeatIntervalMs: 400 }
const algorithms: readonly Algorithm[] = [
  { name: 'raft', consensus: raft(timing) },
  {
    name: 'paxos',
    consensus: paxos(timing),
    promises: { leaderPerEpoch: false, epochsAgree: false },
  },
]
const FIVE = ['a', 'b', 'c', 'd', 'e']
const patient = { timeoutMs: 60_000 }

const groupsOf = ({ shards, map }: ShardMap) => [
  ...shards,
  { voters: map?.hosts ?? [], move: map?.move },
]

class Operator {
  readonly store: SimKv
  readonly client: KvClient
  /** The warnings about moves, of all hosts. */
  readonly lines: readonly string[]

  constructor(store: SimKv, client: KvClient, lines: readonly string[]) {
    this.store = store
    this.client = client
    this.lines = lines
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.store.cluster.after(ms, resolve))
  }

  async until(holds: (map: ShardMap) => boolean): Promise<void> {
    for (let tries = 0; ; tries++) {
      const map = await this.client.admin.placement(patient)
      if (holds(map)) return
      if (tries === 200) throw new Error(`the placement stays at ${JSON.stringify(map)}`)
      await this.pass(1_000)
    }
  }

  /** Waits for these sizes of the groups; resolves with the number of failures that are tolerated then. */
  async sized(replicas: number, mapHosts: number): Promise<number | undefined> {
    await this.until(
      ({ shards, map }) =>
        map?.hosts.length === mapHosts &&
        shards.every(({ voters, move }) => voters.length === replicas && !move),
    )
    await this.pass(5_000)
    return (await this.client.status(patient)).failuresTolerated
  }

  async add(...hosts: readonly string[]): Promise<void> {
    for (const id of hosts) await this.client.admin.join(id, patient)
  }

  async remove(...hosts: readonly string[]): Promise<void> {
    for (const id of hosts) await this.client.admin.drain(id, patient)
    for (const id of hosts) {
      await this.until((map) =>
        groupsOf(map).every(({ voters, move }) => !voters.includes(id) && !move?.to.includes(id)),
      )
      await this.client.admin.leave(id, patient)
      this.store.cluster.destroy(id)
    }
  }

  async restart(...hosts: readonly string[]): Promise<void> {
    for (const id of hosts) this.store.cluster.crash(id, true)
    for (const id of hosts) this.store.cluster.start(id)
    await this.pass(15_000)
  }
}

/** Runs the steps under load, and checks the history of the clients. */
async function operate(
  options: Pick<SimKvOptions, 'algorithm' | 'members'> & Partial<SimKvOptions>,
  steps: (operator: Operator) => Promise<void>,
): Promise<void> {
  const lines: string[] = []
  const started = new Set<string>()
  const warn = (fields: object, message: string): void => {
    if ('move' in fields) lines.push(`${String(fields.move)}: ${message}`)
  }
  const logger = { ...silentLogger, warn, child: () => logger }
  const store = await simKv({
    seed,
    spares: [],
    shards: 3,
    replicas: 3,
    snapshots: { everyEntries: 50, keepEntries: 10 },
    intervalMs: 1_000,
    replaceAfterMs: 20_000,
    lagEntriesMax: 64,
    balanceLeaders: true,
    loggerOf: () => logger,
    optionsOf: (id) => ({ bootstrap: options.members.length > 2 || !started.has(id) }),
    onStart: (kv) => void started.add(kv.host),
    ...options,
  })
  const { cluster, hosts } = store
  const clients = new SimKvClients(store, kvHistory(), {
    thinkMs: 1_000,
    embedded: 0.5,
    vanishing: 0,
  })
  for (const id of hosts) cluster.start(id)
  clients.start(3)
  let isDone = false
  clients
    .connect('operator')
    .then((client) => steps(new Operator(store, client, lines)))
    .then(
      () => void (isDone = true),
      (error: unknown) => cluster.fail(error),
    )
  await cluster.run(900_000, () => isDone)
  cluster.close()
  clients.abandon()
  if (cluster.failure !== undefined) throw cluster.failure.error
  expect(isDone).toBe(true)
  expect(clients.counts.ok).toBeGreaterThan(10)
  expect(judgeHistory(clients.history).wrong).toBeUndefined()
}

describe.each(sampledCases(algorithms))(`$name, SOAK_SEED=${seed}`, (algorithm) => {
  test('scales from 1 to 3, 5, 3 and 1 hosts, and restarts with unchanged options', () =>
    operate({ algorithm, members: ['a'], spares: FIVE.slice(1) }, async (operator) => {
      const { client } = operator
      await client.put('first', 'kept', patient)
      // The restart disables the bootstrap.
      await operator.restart('a')
      await operator.add('b', 'c')
      expect(await operator.sized(3, 3)).toBe(1)
      await operator.add('d', 'e')
      expect(await operator.sized(3, 5)).toBe(1)
      await client.admin.setReplicas(5, patient)
      await operator.restart(...FIVE)
      expect(await operator.sized(5, 5)).toBe(2)
      await client.admin.setReplicas(3, patient)
      await operator.remove('a')
      await operator.remove('b')
      expect(await operator.sized(3, 3)).toBe(1)
      await client.admin.setReplicas(1, patient)
      await operator.remove('c', 'd')
      await operator.restart('e')
      expect(await operator.sized(1, 1)).toBe(0)
      expect(await client.status(patient)).toMatchObject({
        replicationFactor: 1,
        map: { voters: ['e'], available: ['e'] },
        shards: Array.from({ length: 3 }, () => ({ underReplicated: false })),
      })
      expect((await client.get('first', patient))?.text()).toBe('kept')
      expect(operator.lines).toEqual([])
    }))

  test('removes a failed host of five after all others have restarted', () =>
    operate({ algorithm, members: FIVE }, async (operator) => {
      await operator.sized(3, 5)
      operator.store.cluster.destroy('a')
      await operator.restart(...FIVE.slice(1))
      await operator.remove('a')
      expect(await operator.sized(3, 3)).toBe(1)
    }))

  test('lowers the replication factor to remove a lost host after all others have restarted', () =>
    operate({ algorithm, members: ['a', 'b', 'c'] }, async (operator) => {
      const { admin } = operator.client
      await operator.sized(3, 3)
      operator.store.cluster.destroy('c')
      await operator.restart('a', 'b')
      await operator.pass(20_000)
      await admin.setReplicas(2, patient)
      await operator.remove('c')
      expect(await operator.sized(2, 2)).toBe(0)
    }))

  test('with two of five hosts down, repairs the shards that have a quorum and logs the others once', () =>
    operate({ algorithm, members: FIVE, shards: 6 }, async (operator) => {
      const { client, store, lines } = operator
      const down = ['d', 'e']
      const lacking = ({ shards }: ShardMap, count: number): number[] =>
        shards.flatMap(({ voters }, shard) =>
          voters.filter((id) => down.includes(id)).length === count ? shard : [],
        )
      await operator.sized(3, 5)
      for (const id of down) store.cluster.crash(id)
      const before = await client.admin.placement(patient)
      expect(lacking(before, 1)).not.toEqual([])
      await operator.until((map) => lacking(map, 1).length === 0)
      expect(await client.status(patient)).toMatchObject({
        failuresTolerated: -1,
        map: { voters: FIVE, available: ['a', 'b', 'c'] },
      })
      await operator.pass(100_000)
      const said = (text: string): string[] =>
        lacking(before, 2).map((shard) => `shard ${shard}: move is ${text}`)
      expect(lines.toSorted()).toEqual(said('stuck'))
      for (const id of down) store.cluster.start(id)
      expect(await operator.sized(3, 5)).toBe(1)
      expect(lines.toSorted()).toEqual([...said('stuck'), ...said('no longer stuck')].toSorted())
    }))
})
