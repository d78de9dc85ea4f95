// Embedded hosts of the previous release through a rolling upgrade, with SQLite storage,
// tuple keys, replicated effects and timers.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@quorate/core'
import { raft } from '@quorate/raft'
import { replicate } from '@quorate/runtime'
import { sqliteStorage } from '@quorate/storage-sqlite'
import { defineStore, openStore } from 'quorate'
import { hasSqlite } from '@quorate/test-support/storage/sqlite-driver'
import { expect, onTestFinished, test } from 'vitest'
import { PREVIOUS, hasReleases } from '../../../../scripts/release/releases.mjs'
import { freePorts } from '../support/processes.ts'
import { buildRelease } from './released-build.ts'

const IDS = ['a', 'b', 'c']
const CALL = { timeoutMs: 60_000 }
const DAY_MS = 86_400_000
const current = { defineStore, openStore, raft, replicate, sqliteStorage }

async function openHost(
  library: typeof current,
  id: string,
  data: string,
  peers: Record<string, string>,
) {
  const definition = library.defineStore({
    name: 'reminders',
    shards: 1,
    initial: { count: 0 },
    commands: {
      add(state): number {
        this.schedule(`reminder-${++state.count}`, DAY_MS, 'add')
        return state.count
      },
      dismiss(_state, number: number): boolean {
        return this.cancel(`reminder-${number}`)
      },
    },
  })
  const store = await library.openStore({
    id,
    peers,
    shards: 1,
    storage: library.sqliteStorage(data),
    stores: [definition],
    kv: { snapshots: { everyEntries: 4, keepEntries: 1 } },
    host: { logger: silentLogger },
  })
  const group = await library.replicate(store.host, {
    group: 'counter',
    consensus: library.raft(),
    voters: IDS,
    initial: { count: 0 },
    commands: { add: (state) => ++state.count },
    snapshots: { everyEntries: 4, keepEntries: 1 },
  })
  return { store, group, reminders: store.use(definition) }
}

// Needs git history and a SQLite driver.
test.skipIf(!hasReleases() || !hasSqlite)(
  'hosts on SQLite keep tuple keys, custom stores, timers and groups',
  async () => {
    const released = (await import((await buildRelease(PREVIOUS)).library)) as typeof current
    const data = await mkdtemp(join(tmpdir(), 'quorate-embedded-upgrade-'))
    const ports = await freePorts(IDS.length)
    const peers = Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${ports[at]}`]))
    const hosts = new Map<string, Awaited<ReturnType<typeof openHost>>>()
    onTestFinished(async () => {
      await Promise.all([...hosts.values()].map(({ store }) => store.close()))
      await rm(data, { recursive: true, force: true })
    })
    async function restart(id: string, library: typeof current): Promise<void> {
      await hosts.get(id)?.store.close()
      hosts.set(id, await openHost(library, id, join(data, id), peers))
    }
    let count = 0
    async function writeEverywhere(): Promise<void> {
      for (const { store, group, reminders } of hosts.values()) {
        count++
        await store.kv.put(['rounds', count], `${count}`, CALL)
        expect(await reminders.shard(0, CALL).add()).toBe(count)
        expect(await group.with(CALL).add()).toBe(count)
      }
    }

    await Promise.all(IDS.map((id) => restart(id, released)))
    await writeEverywhere()
    for (const id of IDS) {
      await restart(id, current)
      await writeEverywhere()
    }
    const { store, reminders } = hosts.get('a')!
    for (let round = 1; round <= count; round++) {
      expect((await store.kv.get(['rounds', round], CALL))?.text()).toBe(`${round}`)
      expect(await reminders.shard(0, CALL).dismiss(round)).toBe(true)
    }
  },
)
