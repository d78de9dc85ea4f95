// A host of the previous release applies the effects of `this.call`, and runs a task with its own delays.
import { defineStore, storeAdmin, withTasks } from '@quorate/cluster'
import { silentLogger } from '@quorate/core'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { PATIENCE_MS } from '@quorate/test-support/time/patience'
import { openStore } from 'quorate'
import { expect, test } from 'vitest'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'old']
const CALL = { timeoutMs: PATIENCE_MS }
const current = { openStore, defineStore }

const accountsOf = (library: typeof current) =>
  library.defineStore({
    name: 'accounts',
    shards: 1,
    perKey: { cents: 0 },
    commands: {
      pay(_account, from: string, to: string, cents: number) {
        this.call(from).add(-cents)
        this.call(to).add(cents)
      },
      add: (account, cents: number) => (account.cents += cents),
      notify() {
        this.task('post', [], { retryDelaysMs: [3_600_000, 7_200_000] })
      },
    },
    queries: { cents: (account) => account.cents },
  })

// Building the previous release needs the repository's history.
test.skipIf(!hasReleases())(
  'a host of the previous release applies calls, and keeps the delays of a task that it retries',
  { timeout: 300_000 },
  async () => {
    const released = (await import((await buildRelease(PREVIOUS)).library)) as typeof current
    const directory = temporaryDirectory()
    const ports = await freePorts(IDS.length)
    const peers = Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    let letFail = (): void => {}
    const mayFail = new Promise<void>((resolve) => (letFail = resolve))
    const failing = {
      async post(): Promise<never> {
        await mayFail
        throw new Error('down')
      },
    }
    const hosts = await Promise.all(
      IDS.map(async (id) => {
        const library = id === 'old' ? released : current
        const accounts = withTasks(accountsOf(library), failing)
        const options = { id, data: directory.path, peers, shards: 1, stores: [accounts] }
        const host = directory.own(
          await library.openStore({ ...options, host: { logger: silentLogger } }),
        )
        return { host, client: host.use(accounts) }
      }),
    )
    const { host: first, client } = hosts[0]!
    async function lead(id: string): Promise<void> {
      const leaders = () =>
        hosts
          .flatMap(({ host }) => host.host.replicas())
          .filter((one) => /^kv-s\d+-0$/.test(one.group) && one.consensus().role === 'leader')
      await expect
        .poll(async () => {
          await Promise.allSettled(leaders().map((replica) => replica.transferLeadership(id)))
          return leaders().map((replica) => replica.id)
        })
        .toEqual([id])
    }
    const cents = (key: string): Promise<number> => client.key(key, CALL).cents()
    const task = async () => (await storeAdmin(client).listTimers(CALL)).rows[0]

    await client.key('{t}/a', CALL).add(10)
    await lead('a')
    await client.key('{t}/bank', CALL).pay('{t}/a', '{t}/b', 3)
    await client.key('{t}/a', CALL).notify()

    await lead('old')
    expect([await cents('{t}/a'), await cents('{t}/b')]).toEqual([7, 3])
    expect((await client.keys(CALL)).keys).toEqual(['{t}/a', '{t}/b'])
    // The old leader waits its default delays, so the three attempts take a few seconds.
    letFail()
    await expect.poll(task).toMatchObject({ state: 'failed' })

    await lead('a')
    await storeAdmin(client).retryFailures({ all: true })
    await expect.poll(async () => (await task())!.atMs).toBeGreaterThan(Date.now() + 3_000_000)
    const verified = await first.kv.cluster!.admin.verify({ restore: false, ...CALL })
    expect(verified).toMatchObject([{ problems: [] }])
  },
)
