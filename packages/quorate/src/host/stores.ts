// The custom stores of a host. It records the versions whose state it has served, and refuses to start with an earlier one.
import { readFile } from 'node:fs/promises'
import type { Cluster, HostedStore, StoreClient, StoreDefinition } from '@quorate/cluster'
import { hostStore } from '@quorate/cluster'
import { specOf } from '@quorate/cluster/internal'
import type { AbortOptions, Logger } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { replaceFile } from '../membership/small-file.ts'
import { tablePath } from './layout.ts'
import type { StartOptions } from './start-options.ts'

/**
 * Checks the option `stores` before the host opens anything.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `STORAGE_VERSION_MISMATCH` for a rollback after a migration, `STORAGE_CORRUPT`
 */
export async function planStores(options: StartOptions): Promise<HostStores> {
  const { stores = [] } = options
  if (!Array.isArray(options.stores ?? []))
    throw new QuorateError('INVALID_OPTIONS', 'stores must be an array of results of defineStore')
  const names = stores.map((definition) => specOf(definition).name)
  const twice = names.find((name, at) => names.indexOf(name) < at)
  if (twice !== undefined)
    throw new QuorateError('INVALID_OPTIONS', `two custom stores are named "${twice}": rename one`)
  const table = stores.length === 0 || options.isVolatile ? undefined : tablePath(options)
  const path = table?.replace(/hosts\.json$/, 'stores.json')
  const used = path === undefined ? new Map<string, number>() : await readVersions(path)
  for (const { name, version } of stores) {
    if (version >= (used.get(name) ?? 1)) continue
    const message = `store "${name}" cannot be rolled back to version ${version}: its state has version ${used.get(name)}. Deploy that version or a later one. If you have deleted the store since, delete ${path}`
    throw new QuorateError('STORAGE_VERSION_MISMATCH', message)
  }
  return new HostStores(stores, used, path)
}

async function readVersions(path: string): Promise<Map<string, number>> {
  try {
    return new Map(JSON.parse(await readFile(path, 'utf8')) as [string, number][])
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return new Map()
    const message = `cannot read ${path}: delete it, and the host writes it again`
    throw new QuorateError('STORAGE_CORRUPT', message, { cause })
  }
}

/** The stores of the option `stores`. */
export class HostStores {
  /** By name. */
  readonly hosted: Map<string, HostedStore<unknown, unknown>> = new Map()
  readonly #definitions: readonly StoreDefinition[]
  readonly #used: Map<string, number>
  readonly #path: string | undefined
  #saving: Promise<void> = Promise.resolve()

  constructor(
    definitions: readonly StoreDefinition[],
    used: Map<string, number>,
    path: string | undefined,
  ) {
    this.#definitions = definitions
    this.#used = used
    this.#path = path
  }

  start(cluster: Cluster | undefined, logger: Logger): void {
    for (const definition of this.#definitions) {
      const onVersionInUse = (): void => this.#record(definition, logger)
      this.hosted.set(definition.name, hostStore(cluster, definition, { onVersionInUse }))
    }
  }

  use<Commands, Queries>(
    definition: StoreDefinition<Commands, Queries>,
  ): StoreClient<Commands, Queries> {
    const { name } = specOf(definition)
    const store = this.hosted.get(name)
    if (store !== undefined) return store as StoreClient<Commands, Queries>
    const message = `this host does not run the store "${name}": add it to the option stores of openStore`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }

  async close(options?: AbortOptions): Promise<void> {
    await Promise.all([...this.hosted.values()].map((store) => store.close(options)))
    await this.#saving
  }

  #record({ name, version }: StoreDefinition, logger: Logger): void {
    const path = this.#path
    if (path === undefined || version === (this.#used.get(name) ?? 1)) return
    this.#used.set(name, version)
    this.#saving = this.#saving
      .then(() => replaceFile(path, `${JSON.stringify([...this.#used])}\n`))
      .catch((error: unknown) => logger.warn({ store: name, error }, `cannot write ${path}`))
  }
}
