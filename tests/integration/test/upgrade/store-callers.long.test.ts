// Idempotency keys and the limit on a user's bytes while one host still runs an earlier release, and after its upgrade.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { connectStore, defineStore, openStore } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'
import { hasReleases, V0_4_0, V0_6_0 } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

type Store = Awaited<ReturnType<typeof openStore>>

const CALL = { timeoutMs: 60_000 }
const ONCE = { ...CALL, idempotencyKey: 'one' }
const current = { connectStore, defineStore, openStore }
const likesOf = (library: typeof current, options: { idempotencyWindowMs?: number } = {}) =>
  library.defineStore({
    ...options,
    name: 'likes',
    shards: 1,
    perKey: { count: 0 },
    commands: { add: (post) => ++post.count },
  })

// Needs the history of the repository.
test.skipIf(!hasReleases())(
  'the tables of callers are used only once no host runs 0.4.0',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_4_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-store-callers-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const [likes, stores] = [likesOf(current), [] as Store[]]
    onTestFinished(async () => {
      await Promise.all(stores.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    async function open(library: typeof current, options: object): Promise<Store> {
      const shared = { data, shards: 1, clients: 0, http: true, host: { logger: silentLogger } }
      stores.push(await library.openStore({ ...shared, ...options, stores: [likesOf(library)] }))
      return stores.at(-1)!
    }
    const endUsers = {
      port: 0,
      authenticate: (user: string) => ({ user }),
      limits: { bytesPerShardMax: 0 },
    }
    const [upgraded, old, other] = await Promise.all([
      open(current, { id: 'a', peers, endUsers }),
      open(released, { id: 'b', peers }),
      open(current, { data: join(data, 'other') }),
    ])
    const post = async (): Promise<unknown> => {
      const url = `http://${new URL(upgraded.clientAddress!).host}/v1/stores/likes/add?key=http`
      const headers = { 'content-type': 'application/json', 'idempotency-key': 'one' }
      return (await fetch(url, { method: 'POST', headers, body: '[]' })).json()
    }
    await using viaOld = await connectStore(likes, old.clientAddress!, CALL)
    await using viaNew = await connectStore(likes, upgraded.clientAddress!, CALL)
    for (const client of [upgraded.use(likes), viaOld, viaNew]) {
      await expect(client.key('k', ONCE).add()).rejects.toThrow('upgrade all hosts')
      await Promise.all([client.key('k', CALL).add(), client.key('k', CALL).add()])
    }
    await using page = await released.connectStore<typeof likes>(
      'likes',
      upgraded.endUsersAddress!,
      { token: 'ada' },
    )
    expect(await page.key('first', CALL).add()).toBe(1)
    expect([await post(), await post()]).toEqual([{ value: 1 }, { value: 2 }])
    await other.use(likes).key('k', ONCE).add()
    const chunks: Uint8Array[] = []
    for await (const chunk of other.kv.backup()) chunks.push(chunk)
    async function* backup(): AsyncGenerator<Uint8Array> {
      yield* chunks
    }
    for (const { kv } of [upgraded, old])
      await expect(kv.restore(backup, { overwrite: true })).rejects.toThrow('upgrade')

    await old.close()
    await open(current, { id: 'b', peers })
    await expect.poll(() => upgraded.use(likes).key('k', ONCE).add(), { timeout: 60_000 }).toBe(7)
    expect([await post(), await post()]).toEqual([{ value: 3 }, { value: 3 }])
    await expect(page.key('second', CALL).add()).rejects.toThrow('a user is limited')
  },
)

// Needs the history of the repository.
test.skipIf(!hasReleases())(
  'a host of 0.6.0 agrees with a host whose store has an idempotencyWindowMs',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(V0_6_0)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-store-window-'))
    const ports = await freePorts(2)
    const peers = { a: `ws://127.0.0.1:${ports[0]}`, b: `ws://127.0.0.1:${ports[1]}` }
    const shared = { data, peers, shards: 1, host: { logger: silentLogger } }
    const [short, long] = [likesOf(current, { idempotencyWindowMs: 60_000 }), likesOf(released)]
    const hosts = await Promise.all([
      openStore({ ...shared, id: 'a', stores: [short] }),
      released.openStore({ ...shared, id: 'b', stores: [long] }),
    ])
    onTestFinished(async () => {
      await Promise.all(hosts.map((store) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    const clients = [hosts[0].use(short), hosts[1].use(long)]
    await expect.poll(() => clients[0]!.key('first', ONCE).add(), { timeout: 60_000 }).toBe(1)
    const { sets } = await hosts[0].kv.cluster!.status(CALL)
    const replicas = hosts.map(({ host }) => host.replica(sets[0]!.store!.shards[0]!.group)!)
    for (const leader of replicas) {
      const other = replicas.find((one) => one !== leader && one.consensus().role === 'leader')
      await other?.transferLeadership(leader.id, CALL)
      for (const client of clients) expect(await client.key(leader.id, ONCE).add()).toBe(1)
    }
    for (const { problems } of await hosts[0].kv.cluster!.admin.verify(CALL))
      expect(problems).toEqual([])
  },
)
