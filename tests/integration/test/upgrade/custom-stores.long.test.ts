// A custom store and a replicated group of release 0.2.0 through an upgrade. Their commands can be edited afterwards.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineStore, hostStore } from '@quorate/cluster'
import type { Cluster } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const CALL = { timeoutMs: 60_000 }
const POLL = { timeout: 60_000 }
const partitioner = { shards: 1, shardOf: () => 0 }
// Large enough for a snapshot of several lines.
const initial = { count: 0, rows: Array.from({ length: 5_000 }, (_, n) => ({ n })) }
const adding = (step: number) => ({ add: (state: typeof initial) => (state.count += step) })

interface TallyOptions {
  readonly cluster: Cluster
  readonly name: string
  readonly partitioner: typeof partitioner
  readonly initial: typeof initial
  readonly commands: ReturnType<typeof adding>
}

/** Opens the data of `shardedStore` of release 0.2.0, and takes the same options. */
const shardedStore = async ({ cluster, ...definition }: TallyOptions) =>
  hostStore(cluster, defineStore(definition))
const current = { openStore, shardedStore, replicate, raft }

async function openHost(library: typeof current, options: object, step: number) {
  const consensus = library.raft()
  const store = await library.openStore({ ...options, shards: 1, host: { logger: silentLogger } })
  const [cluster, program] = [store.kv.cluster!, { initial, commands: adding(step) }]
  const tally = await library.shardedStore({ cluster, name: 'tally', partitioner, ...program })
  const group = await library.replicate(store.host, {
    group: 'g',
    consensus,
    voters: IDS,
    ...program,
  })
  const replicas = () => store.host.replicas().filter((one) => /^(g|kv-s\d+-0)$/.test(one.group))
  const add = () => Promise.all([tally.shard(0, CALL).add(), group.with(CALL).add()])
  return { store, cluster, tally, replicas, add }
}

test.skipIf(!hasReleases())(
  'upgraded hosts replay the commands of 0.2.0, and then stop replaying',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease('0.2.0')).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-custom-upgrade-'))
    const ports = await freePorts(IDS.length)
    const peers = Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    const hosts = new Map<string, Awaited<ReturnType<typeof openHost>>>()
    const all = () => [...hosts.values()]
    const replicas = () => all().flatMap((host) => host.replicas())
    onTestFinished(async () => {
      await Promise.all(all().map(({ store }) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    async function restart(id: string, library: typeof current, step = 1): Promise<void> {
      await hosts.get(id)?.store.close()
      hosts.set(id, await openHost(library, { id, data, peers }, step))
    }
    async function lead(id: string): Promise<number> {
      const leaders = replicas().filter((replica) => replica.consensus().role === 'leader')
      await Promise.allSettled(leaders.map((replica) => replica.transferLeadership(id)))
      return leaders.filter((replica) => replica.id === id).length
    }
    let count = 0
    async function addEverywhere(): Promise<void> {
      const results = await Promise.all(all().flatMap(({ add }) => [add(), add()]))
      expect(results.flat().sort((a, b) => a - b)).toEqual(results.flatMap(() => [++count, count]))
      const verified = await hosts.get('a')!.cluster.admin.verify({ restore: false, ...CALL })
      expect(verified).toMatchObject([{ problems: [] }])
    }

    await Promise.all(IDS.map((id) => restart(id, released)))
    for (let round = 0; round < 3; round++) await addEverywhere()
    await Promise.all(all().map(({ store }) => store.close()))
    await Promise.all(IDS.map((id) => restart(id, current)))
    for (const leader of 'acac') {
      await expect.poll(() => lead(leader), POLL).toBe(2)
      await addEverywhere()
    }
    const truncated = () => replicas().filter((replica) => replica.consensus().firstIndex > 18)
    await expect.poll(() => truncated().length, POLL).toBe(6)
    for (const id of IDS) await restart(id, current, 100)
    expect(await hosts.get('b')!.add()).toEqual([count + 100, count + 100])

    const migrations = { 2: (state: typeof initial) => void (state.count *= 2) }
    const defined = defineStore({
      name: 'tally',
      version: 2,
      partitioner,
      initial,
      migrations,
      commands: adding(0),
    })
    await Promise.all(all().map(({ tally }) => tally.close()))
    const [tally] = all().map(({ cluster }) => hostStore(cluster, defined))
    expect(await tally!.shard(0, CALL).add()).toBe(2 * (count + 100))
  },
)
