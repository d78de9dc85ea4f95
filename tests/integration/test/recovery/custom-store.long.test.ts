// A custom store beside `openStore`, as the commands of an operator and a recovery from quorum loss treat it.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineStore, hostStore } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { openStore, recoverStore } from 'quorate'
import type { Store, StoreOptions } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts, runCommand } from '../support/processes.ts'

const openCounter = ({ kv }: Store) =>
  hostStore(
    kv.cluster,
    defineStore({
      name: 'tally',
      partitioner: { shards: 2, shardOf: () => 1 },
      initial: { count: 0 },
      commands: { add: (state) => ++state.count },
    }),
  )

test('drain, replicas, verify, recover, status and forget include a custom store', async () => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-custom-'))
  const ports = await freePorts(2)
  const stores: Store[] = []
  const closeAll = () => Promise.all(stores.splice(0).map((store) => store.close()))
  onTestFinished(() => closeAll().then(() => rm(data, { recursive: true, force: true })))
  async function open(id: 'a' | 'b', own: Partial<StoreOptions> = {}): Promise<Store> {
    const store = await openStore({
      id,
      data,
      shards: 1,
      replicas: 1,
      clients: 0,
      peers: { [id]: `ws://127.0.0.1:${ports[id === 'a' ? 0 : 1]}` },
      consensus: raft({ electionTimeoutMs: 300, heartbeatIntervalMs: 50 }),
      kv: { bootstrap: false, managed: { intervalMs: 50 } },
      host: { logger: silentLogger, drainTimeoutMs: 0 },
      ...own,
    })
    stores.push(store)
    return store
  }
  const run = (line: string) =>
    runCommand(...line.split(' '), '--connect', stores.at(-1)!.clientAddress!)

  await (await open('a', { kv: {} })).close()
  const a = await open('a')
  await openCounter(a).key('k').add()
  const b = await open('b', { join: a.clientAddress })
  await expect.poll(() => a.kv.cluster?.view().hosts, { timeout: 30_000 }).toHaveLength(2)
  await a.kv.admin.drain('a')
  await expect
    .poll(() => a.kv.admin.leave('a').catch(String), { timeout: 30_000 })
    .toContain('of store-tally "tally"')
  expect((await run('drain a --force')).out).toContain('a is being drained, 2 replicas left')
  openCounter(b)
  expect((await run('drain a --wait')).out).toContain('a has no replicas left')
  await b.kv.admin.join('a')
  expect((await run('replicas 2 --wait')).code).toBe(0)
  expect((await b.kv.status()).sets).toMatchObject([{ hosts: { a: 2, b: 2 } }])
  expect((await run('verify')).out).toContain('store-tally: 2 checked, all intact')

  await closeAll()
  const { groups } = await recoverStore({ data, lost: ['a'] })
  expect(groups).toContainEqual(expect.objectContaining({ name: 'set tally shard 1', host: 'b' }))
  const survivor = await open('b', { join: a.clientAddress })
  const counter = openCounter(survivor)
  expect(await counter.key('k').add()).toBe(2)

  await survivor.kv.get('key')
  await counter.close()
  expect(await run('status')).toMatchObject({
    code: 6,
    out: expect.stringContaining('not enabled on b'),
    err: expect.stringContaining('2 of 2 shards of store-tally "tally"'),
  })
  expect((await run('members forget store-tally --delete-data')).code).toBe(0)
  expect((await survivor.kv.status()).sets).toEqual([])
})
