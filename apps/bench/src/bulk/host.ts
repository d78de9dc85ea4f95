// One host of the suite `bulk`. It loads only the build under test, and uses only its public API.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Quorate from 'quorate'
import { fail } from '../custom-store/processes.ts'
import type { Settings } from '../records-on-disk/host.ts'
import type { Ticket } from './tickets.ts'

export const KINDS = ['records-disk', 'records-memory', 'keys-disk'] as const
export const STORE = 'tickets'
const SHARDS = 16
const STATUS = { timeoutMs: 30_000 }

/** The JSON argument `--host` of a host's process. */
export interface HostSettings extends Settings {
  readonly kind: (typeof KINDS)[number]
  /** The root of the built checkout. */
  readonly checkout: string
}

export function loadBuild(checkout: string): Promise<typeof Quorate> {
  return import(pathToFileURL(join(checkout, 'packages/quorate/dist/index.js')).href)
}

export function ticketsOf({ defineStore }: typeof Quorate, version: number) {
  const perKey: Ticket = {
    title: '',
    body: '',
    author: '',
    assignee: '',
    isClosed: false,
    dueAt: 0,
    labels: [],
    comments: [],
    edits: 0,
  }
  return defineStore({
    name: STORE,
    shards: SHARDS,
    version,
    perKey,
    migrationDefaults: 'after',
    migrations: version === 2 ? { 2: (ticket: Ticket) => void ticket.labels.push('v2') } : {},
    commands: { edit: (ticket) => ++ticket.edits },
    queries: { dueAt: (ticket) => ticket.dueAt },
  })
}

/** What the parent process can ask of a host. */
export class Orders {
  readonly #settings: HostSettings
  readonly #hasKeys: boolean
  #store!: Quorate.RunningStore

  constructor(settings: HostSettings) {
    this.#settings = settings
    this.#hasKeys = settings.kind === 'keys-disk'
  }

  async open(): Promise<void> {
    const { checkout, data, kind, member, version = 1 } = this.#settings
    const build = await loadBuild(checkout)
    const stores = [ticketsOf(build, version)]
    const options = {
      'records-disk': { stores, records: 'disk' as const },
      'records-memory': { stores, quotaBytes: Infinity },
      'keys-disk': { shards: SHARDS, state: 'disk' as const },
    }
    this.#store = await build.openStore({ data, ...member, ...options[kind] })
    this.#store.failed.then(fail, fail)
  }

  ready(): Promise<void> {
    return this.#store.ready({ timeoutMs: this.#settings.timeoutMs })
  }

  close(): Promise<void> {
    return this.#store.close()
  }

  heapBytes(): number {
    return process.memoryUsage().heapUsed
  }

  async reshard(): Promise<void> {
    await this.#store.kv.admin.reshard(2 * SHARDS, { store: this.#hasKeys ? undefined : STORE })
  }

  async isRebuilt(): Promise<boolean> {
    if (!this.#hasKeys) return (await this.#availableSet())?.underReplicated.length === 0
    const { jobs = [], failuresTolerated = 0 } = await this.#store.kv.status(STATUS)
    return jobs.length === 0 && failuresTolerated > 0
  }

  async isResharded(): Promise<boolean> {
    const reshard = (await this.#store.kv.admin.placement(STATUS)).reshards?.at(-1)
    return reshard !== undefined && reshard.floors.length === reshard.steps
  }

  async isMigrated(): Promise<boolean> {
    const { records, shards = [] } = (await this.#availableSet())?.store ?? {}
    if (records === undefined) return false
    assert(records.failed === 0, `the migration has failed for ${records.failed} records`)
    const isCounted = records.total >= this.#settings.records
    return isCounted && records.migrating === 0 && shards.every(({ version }) => version === 2)
  }

  async #availableSet() {
    const { sets } = await this.#store.kv.cluster!.status(STATUS)
    return sets.find(({ name, unavailable }) => name === STORE && unavailable.length === 0)
  }
}
