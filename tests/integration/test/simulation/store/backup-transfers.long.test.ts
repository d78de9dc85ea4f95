// Backups during transfers between records, stores and keys, under crashes, reshards and a migration. Every backup must
// restore the total that the cluster has always had. SOAK_SEED sets the first seed.
import { defineStore, hostStore, withTasks } from '@quorate/cluster'
import type { HostStoreOptions } from '@quorate/cluster'
import { createRandom, isQuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { HostedKv } from '@quorate/kv'
import { FakeDatabase } from '@quorate/test-support/storage/fake-database'
import { hostsOnDisk } from '@quorate/test-support/storage/hosts-on-disk'
import { expect, test } from 'vitest'
import { sampled } from '../sample.ts'
import { MEMBERS, inWorld } from './reshard-world.ts'
import type { World } from './reshard-world.ts'
import { drawDatabases } from './simulated-database.ts'

const FIRST = Number(process.env.SOAK_SEED ?? 1)
const SEEDS = Array.from({ length: sampled(40) }, (_, at) => FIRST + at)
const NAMES = Array.from({ length: 12 }, (_, at) => `account-${at}`)
const PATIENT = { timeoutMs: 60_000 }
const SYNC_MS = 5

const vault = defineStore({
  name: 'vault',
  shards: 2,
  initial: { cents: 0 },
  commands: { receive: (state, cents: number) => (state.cents += cents) },
  queries: { cents: (state) => state.cents },
})

/** Returns where a starting host keeps its accounts. The seed chooses the hosts that have them on disk. */
function accountDisks(seed: number): (kv: HostedKv) => HostStoreOptions {
  const databases = new Map<string, FakeDatabase>()
  return ({ host, cluster }) => {
    if (!hostsOnDisk(seed).includes('abcd'.charAt(MEMBERS.indexOf(host)))) return {}
    const database = databases.get(host)?.afterCrash() ?? new FakeDatabase()
    database.beforeWrite = () => sleep(cluster!.host.clock, SYNC_MS)
    databases.set(host, database)
    return { database, databaseCacheBytes: 1_024 }
  }
}

function openBank(kv: HostedKv, shards: number, version: number, disk: HostStoreOptions) {
  const accounts = defineStore({
    name: 'accounts',
    shards,
    version,
    migrations: version === 1 ? {} : { 2: (one: { pending: number }) => void (one.pending += 0) },
    perKey: { cents: 0, pending: 0 },
    commands: {
      send(account, to: string, cents: number) {
        account.cents -= cents
        account.pending++
        this.task('deliver', [to, cents], { attempts: Infinity, done: 'sent' })
      },
      receive: (account, cents: number) => (account.cents += cents),
      sent: (account) => account.pending--,
    },
    queries: { show: ({ cents, pending }) => ({ cents, pending }) },
  })
  const hosted = withTasks(accounts, {
    async deliver(to: string, cents: number) {
      const { idempotencyKey } = this
      if (to === 'keys') await kv.put(`credit/${idempotencyKey}`, `${cents}`)
      else if (to === 'vault')
        await this.use(vault).key(`${cents}`, { idempotencyKey }).receive(cents)
      else await this.use(accounts).key(to, { idempotencyKey }).receive(cents)
    },
  })
  return { kv, accounts: hostStore(kv.cluster, hosted, disk), vault: hostStore(kv.cluster, vault) }
}

type Bank = ReturnType<typeof openBank>

/** The sum of all balances, once no transfer is pending. */
async function totalOf(world: World, bank: Bank): Promise<number> {
  const read = () => Promise.all(NAMES.map((name) => bank.accounts.key(name, PATIENT).show()))
  for (let polls = 0; (await read()).some(({ pending }) => pending > 0); polls++) {
    expect(polls, 'the polls for pending transfers').toBeLessThan(200)
    await world.sleep(2_000)
  }
  let total = (await read()).reduce((sum, { cents }) => sum + cents, 0)
  for (const shard of [0, 1]) total += await bank.vault.shard(shard, PATIENT).cents()
  for await (const entry of bank.kv.scan({ prefix: 'credit/' })) total += Number(entry.text())
  return total
}

async function takeBackups(seed: number): Promise<Uint8Array[][]> {
  const random = createRandom(seed)
  const pick = <T>(choices: readonly T[]): T => choices[random.below(choices.length)]!
  const [banks, upgraded] = [new Map<string, Bank>(), new Set<string>()]
  const diskOf = accountDisks(seed)
  const onStart = (kv: HostedKv): void =>
    void banks.set(kv.host, openBank(kv, 3, upgraded.has(kv.host) ? 2 : 1, diskOf(kv)))
  const backups: Uint8Array[][] = []
  await inWorld(
    { seed, shards: 2, onStart, databases: drawDatabases(seed, MEMBERS) },
    async (world) => {
      const client = await world.client()
      let isRunning = true
      async function transfer(): Promise<void> {
        for (; isRunning; await world.sleep(random.below(80))) {
          const [host, to] = [pick(MEMBERS), pick(['keys', 'vault', pick(NAMES), pick(NAMES)])]
          if (!world.cluster.isOn(host)) continue
          // The total is 0 whether the call takes effect or not.
          const account = banks.get(host)!.accounts.key(pick(NAMES))
          account.send(to, 1 + random.below(1_000)).catch(() => {})
        }
      }
      async function reshard(): Promise<void> {
        const options = { store: 'accounts', ...PATIENT }
        await client.admin.reshard(pick([1, 2, 4, 7]), options).catch((error: unknown) => {
          // The previous reshard may still be running.
          if (!isQuorateError(error, 'CONFLICT')) throw error
        })
      }
      async function restart(host: string): Promise<void> {
        const before = banks.get(host)
        world.cluster.crash(host, true)
        await world.sleep(random.below(500))
        world.cluster.start(host)
        await world.until(() => banks.get(host) !== before)
      }
      async function migrate(): Promise<void> {
        for (const host of MEMBERS) {
          upgraded.add(host)
          await restart(host)
          await world.sleep(500)
        }
      }
      async function backUp(): Promise<void> {
        await world.sleep(random.below(300))
        const chunks: Uint8Array[] = []
        for await (const chunk of client.backup({ compress: false })) {
          chunks.push(chunk.slice())
          await world.sleep(random.below(40))
        }
        backups.push(chunks)
      }
      const crash = (): Promise<void> =>
        world.sleep(random.below(700)).then(() => restart(pick(MEMBERS)))
      const transfers = transfer()
      await world.sleep(2_000)
      for (const fault of [reshard, crash, migrate, () => reshard().then(crash)])
        await Promise.all([fault(), backUp().then(backUp)])
      isRunning = false
      await transfers
      expect(await totalOf(world, banks.get('h1')!), 'the running cluster').toBe(0)
      await client.close()
    },
  )
  return backups
}

test.each(SEEDS)('every backup restores the right total (SOAK_SEED=%i)', async (seed) => {
  for (const [at, chunks] of (await takeBackups(seed)).entries()) {
    let bank!: Bank
    const onStart = (kv: HostedKv): void =>
      void (bank = openBank(kv, [3, 2, 5][(seed + at) % 3]!, 2, accountDisks(seed + at)(kv)))
    const databases = drawDatabases(seed + at, ['h1'])
    await inWorld({ seed, members: ['h1'], shards: 1, onStart, databases }, async (world) => {
      await bank.kv.restore(async function* () {
        yield* chunks
      })
      expect(await totalOf(world, bank), `backup ${at}`).toBe(0)
    })
  }
})
