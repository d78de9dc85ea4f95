// Replaces the application's functions in a running host, when a development server has evaluated their module again.
// The host runs its own copies of the definitions, so its clients and connections outlive an edit.
import { isDeepStrictEqual } from 'node:util'
import type { AuthenticateEndUser, StoreDefinition } from '@quorate/cluster'
import { SPEC, fingerprint, isStoreDefinition, nextSerial, specOf } from '@quorate/cluster/internal'
import type { StoreOptions } from './options.ts'

type Spec = ReturnType<typeof specOf>

/** The custom stores and the `authenticate` function of one open store. */
export class ReloadableCode {
  /** What to start the host with. */
  readonly options: StoreOptions
  readonly #specs = new Map<string, Spec>()
  /** By store name. A definition with a higher serial number was created after the running one was loaded. */
  readonly #loadedAt = new Map<string, number>()
  #authenticate: AuthenticateEndUser | undefined
  #hasWarned = false

  constructor(given: StoreOptions) {
    const { stores, endUsers } = given
    this.#authenticate = endUsers?.authenticate
    const authenticate: AuthenticateEndUser = (...args) =>
      (this.#authenticate as AuthenticateEndUser).apply(undefined, args)
    this.options = {
      ...given,
      // The start of the host reports invalid definitions.
      ...(areDefinitions(stores) && { stores: stores.map((one) => this.#copyOf(one)) }),
      ...(endUsers && { endUsers: { ...endUsers, authenticate } }),
    }
  }

  /** Whether the options list every running store. Otherwise they may belong to another part of the application. */
  isCoveredBy({ stores = [] }: StoreOptions): boolean {
    return (
      areDefinitions(stores) &&
      [...this.#specs.keys()].every((name) => stores.some((one) => one.name === name))
    )
  }

  /** Loads the functions of a repeated `openStore` call. Returns `false`, and loads none, if that needs a restart. */
  reload({ stores = [], endUsers }: StoreOptions): boolean {
    const specs = stores.map(specOf)
    if (specs.length !== this.#specs.size || !specs.every((spec) => this.#fits(spec))) return false
    for (const spec of specs) this.#load(spec)
    this.#authenticate = endUsers?.authenticate
    return true
  }

  /**
   * Serves programs that keep the store on `globalThis`, as release 0.4.0 advised, so that only `use` sees an edit.
   * `use` also accepts a definition that merely describes the store, such as a stub for remote clients. It therefore
   * loads only a newer definition from the same call in an edited module, and never in production.
   */
  noteUse(definition: StoreDefinition): void {
    const spec = specOf(definition)
    const { name, serial = 0 } = spec
    const running = this.#specs.get(name)
    if (running === undefined || serial <= (this.#loadedAt.get(name) ?? 0)) return
    if (process.env['NODE_ENV'] === 'production') return
    this.#loadedAt.set(name, serial)
    const isLoaded =
      isReevaluation(spec, running) && sourceOf(spec) !== sourceOf(running) && this.#fits(spec)
    if (isLoaded) this.#load(spec)
    if (this.#hasWarned) return
    this.#hasWarned = true
    process.emitWarning(
      `store "${name}" was defined again after openStore, so some of its old code may still run. For hot reload, call openStore again instead of keeping its result on globalThis`,
      { code: 'QUORATE_STORE_REDEFINED' },
    )
  }

  #copyOf(definition: StoreDefinition): StoreDefinition {
    const spec = specOf(definition)
    const { name, program, tasks } = spec
    const copy = { ...spec, program: { ...program }, ...(tasks && { tasks: { ...tasks } }) }
    this.#specs.set(name, copy)
    this.#loadedAt.set(name, nextSerial())
    return Object.defineProperty({ ...definition }, SPEC, { value: copy })
  }

  /** A definition without `withTasks` leaves the tasks as they are. */
  #fits(spec: Spec): boolean {
    const running = this.#specs.get(spec.name)
    if (running === undefined) return false
    // Another bundle has the same migrations in other source text.
    if (isFromSameFile(spec, running) && migrationsOf(spec) !== migrationsOf(running)) return false
    return isDeepStrictEqual(shapeOf({ ...running, ...spec }), shapeOf(running))
  }

  #load({ name, program, tasks, origin, rank }: Spec): void {
    const running = this.#specs.get(name) as Spec
    Object.assign(running, { origin, rank })
    Object.assign(running.program, program)
    Object.assign(running.tasks ?? {}, tasks)
    this.#loadedAt.set(name, nextSerial())
  }
}

/** The options that must be equal for two `openStore` calls to share a store. */
export function withoutCode(options: StoreOptions): object {
  const { endUsers } = options
  const stores = [endUsers?.stores].flat().map((one) => (typeof one === 'string' ? one : one?.name))
  return {
    ...options,
    stores: undefined,
    endUsers: endUsers && { ...endUsers, authenticate: undefined, stores },
  }
}

function areDefinitions(stores: unknown): stores is readonly StoreDefinition[] {
  return Array.isArray(stores) && stores.every(isStoreDefinition)
}

/** What a host reads from a definition only when it starts. It looks up the functions for each call. */
function shapeOf({ program, partitioner, tasks, replicas, snapshots }: Spec): unknown[] {
  const { version, form, initial, internal, limits, commands, queries, migrations } = program
  return [
    { version, form, initial, internal, limits, replicas, snapshots },
    [commands, queries, tasks?.functions ?? {}].map((functions) => Object.keys(functions).sort()),
    Object.keys(migrations),
    fingerprint(partitioner),
    [program.migrationFailuresMax, program.idempotencyWindowMs],
    [tasks?.concurrency, tasks?.concurrencyByName],
  ]
}

function sourceOf({ program }: Spec): string {
  return Object.values({ ...program.commands, ...program.queries })
    .map(String)
    .join()
}

function migrationsOf({ program }: Spec): string {
  return Object.values(program.migrations).map(String).join()
}

/** Never in production, where definitions have no origin. */
function isFromSameFile({ origin: [one] = [] }: Spec, { origin: [other] = [] }: Spec): boolean {
  return one !== undefined && one.file === other?.file
}

/** Whether the calls that created `running` have run again. An edit can move a call, but only within its file. */
function isReevaluation({ origin = [], rank }: Spec, running: Spec): boolean {
  for (const [at, { file, place }] of origin.entries()) {
    const before = running.origin?.[at]
    if (file !== before?.file) return false
    if (place?.hash !== before.place?.hash) return rank === running.rank
    if (place?.offset !== before.place?.offset) return false
  }
  return origin.length > 0
}
