// Replicas of a shard whose states differ: found by comparison, restored from the others, and named.
import { testCluster } from '@quorate/test-support/kv/cluster'
import type { ClusterOptions, TestCluster } from '@quorate/test-support/kv/cluster'
import { afterEach, describe, expect, it } from 'vitest'
import { prometheusMetrics } from '@quorate/runtime'
import { encodeCommand } from '../../src/machine/command.ts'
import { storeOf } from '../../src/create-kv.ts'
import { put } from '../support/machine.ts'

let cluster: TestCluster

afterEach(async () => {
  await cluster.close()
})

async function open(options: ClusterOptions = {}): Promise<void> {
  cluster = await testCluster({ shards: 2, ...options })
  for (let key = 0; key < 40; key++) await cluster.kv('a').put(`key/${key}`, `value ${key}`)
}

/** Gives a host's replica a value that no command in the log has written. */
function damage(id: string, shard: number, key: string, value: string): void {
  const machine = storeOf(cluster.kv(id)).replica(shard)?.machine
  if (machine === undefined) throw new Error(`host ${id} has no replica of shard ${shard}`)
  const { revision: index, timeMs, epoch } = machine
  const header = { shard, timeMs, epoch }
  const session = { session: index, seq: 1, floor: 1 }
  const steps = { comparisons: [], success: [put(key, value)], failure: [] }
  const commands = [
    encodeCommand({ type: 'open', ...header }),
    encodeCommand({ type: 'transaction', ...header, ...session, ...steps }),
  ]
  machine.apply(commands.map((payload) => ({ index, payload })))
}

function local(id: string, key: string): Promise<string | undefined> {
  return cluster
    .kv(id)
    .get(key, { consistency: 'local' })
    .then((entry) => entry && new TextDecoder().decode(entry.value))
}

describe('comparing replicas', () => {
  it('finds all equal also in two comparisons of a shard at once', async () => {
    await open({ shards: 1 })
    const { admin } = cluster.kv('a')
    const found = await Promise.all([admin.compareReplicas(), admin.compareReplicas()])
    const results = found.flat().flatMap(({ replicas }) => replicas.map(({ result }) => result))
    expect(results).toEqual(Array(6).fill('equal'))
  })

  it('finds all equal while there are writes', async () => {
    await open()
    let isDone = false
    const writing = (async () => {
      for (let count = 0; !isDone; count++) await cluster.kv('b').put(`key/${count % 40}`, 'new')
    })()
    const found = await cluster.kv('c').admin.compareReplicas()
    isDone = true
    await writing
    expect(found.map(({ shard }) => shard)).toEqual([0, 1])
    for (const { replicas } of found) {
      expect(replicas).toEqual(['a', 'b', 'c'].map((host) => ({ host, result: 'equal' })))
    }
  })

  it.each(['leader', 'follower'])('restores a %s that differs', async (role) => {
    await open()
    const shard = cluster.kv('a').shardOf('key/1')
    const leader = await cluster.leader(shard)
    const host = role === 'leader' ? leader : (cluster.ids.find((id) => id !== leader) ?? '')
    damage(host, shard, 'key/1', 'wrong')
    expect(await local(host, 'key/1')).toBe('wrong')
    const [seen] = await cluster.kv('a').admin.compareReplicas({ shard, restore: false })
    expect(seen?.replicas.find((replica) => replica.host === host)?.result).toBe('different')
    expect(await local(host, 'key/1')).toBe('wrong')
    const [found] = await cluster.kv('a').admin.compareReplicas({ shard })
    expect(found?.replicas).toEqual(
      cluster.ids.map((id) => ({ host: id, result: id === host ? 'restored' : 'equal' })),
    )
    expect(await local(host, 'key/1')).toBe('value 1')
    const [after] = await cluster.kv('a').admin.compareReplicas({ shard })
    expect(after?.replicas.every(({ result }) => result === 'equal')).toBe(true)
  })

  it('restores no follower from a leader that differs', async () => {
    let isFull = false
    const wrong: string[] = []
    const spaceLow = (id: string): boolean => isFull && !wrong.includes(id)
    await open({ hosts: ['a', 'b', 'c', 'd', 'e'], shards: 1, replicas: 5, spaceLow })
    const leader = await cluster.leader(0)
    wrong.push(leader, cluster.ids.find((id) => id !== leader) ?? '')
    for (const id of wrong) damage(id, 0, 'key/1', 'wrong')
    const compare = async (): Promise<readonly string[]> => {
      const [found] = await cluster.kv('a').admin.compareReplicas({ shard: 0 })
      const named = found?.replicas.filter(({ host }) => wrong.includes(host)) ?? []
      return named.map(({ result }) => result)
    }
    isFull = true
    expect(await compare()).toEqual(['different', 'different'])
    isFull = false
    expect(await compare()).toEqual(['restored', 'restored'])
    for (const id of cluster.ids) expect(await local(id, 'key/1')).toBe('value 1')
  })

  it('restores no follower from a leader that was not compared', async () => {
    await open({ hosts: ['a', 'b', 'c', 'd', 'e'], shards: 1, replicas: 5 })
    const leader = await cluster.leader(0)
    const follower = cluster.ids.find((id) => id !== leader) ?? ''
    for (const id of [leader, follower]) damage(id, 0, 'key/1', `wrong at ${id}`)
    const marks = storeOf(cluster.kv(leader)).replica(0)?.machine.marks
    Object.assign(marks ?? {}, { keep() {} })
    const [found] = await cluster.kv('a').admin.compareReplicas()
    const resultOf = (id: string) => found?.replicas.find(({ host }) => host === id)?.result
    expect([leader, follower].map(resultOf)).toEqual(['unknown', 'restored'])
    expect(await local(follower, 'key/1')).toBe('value 1')
  })

  it('restores none where no state is that of most replicas', async () => {
    await open()
    const shard = cluster.kv('a').shardOf('key/1')
    for (const id of ['a', 'b']) damage(id, shard, 'key/1', `wrong at ${id}`)
    const [found] = await cluster.kv('a').admin.compareReplicas({ shard })
    expect(found?.replicas.map(({ result }) => result)).toEqual(Array(3).fill('different'))
    expect(await local('a', 'key/1')).toBe('wrong at a')
  })

  it('says which replicas it could not compare', async () => {
    await open()
    await cluster.kill('c')
    const [found] = await cluster.kv('a').admin.compareReplicas({ shard: 0, timeoutMs: 5_000 })
    expect(found?.replicas.map(({ result }) => result)).toEqual(['equal', 'equal', 'unknown'])
  })

  it('counts what it finds on request', async () => {
    const metrics = prometheusMetrics()
    await open({ shards: 1, metrics: () => metrics })
    await cluster.kv('a').admin.compareReplicas()
    damage('b', 0, 'key/1', 'wrong')
    await cluster.kv('a').admin.compareReplicas({ restore: false })
    expect(metrics.text()).toMatch(/^kv_replicas_differing_total\{store="kv"\} 1$/m)
  })

  it('happens by itself, and counts what it finds', async () => {
    const metrics = prometheusMetrics()
    await open({ shards: 1, metrics: () => metrics, kv: { compareEveryMs: 50 } })
    const leader = await cluster.leader(0)
    const host = cluster.ids.find((id) => id !== leader) ?? ''
    damage(host, 0, 'key/1', 'wrong')
    const counted = /^kv_replicas_differing_total\{store="kv"\} [1-9]/m
    while (!counted.test(metrics.text())) await cluster.kv('a').put('x', 'y')
    expect(await local(host, 'key/1')).toBe('value 1')
  })
})
