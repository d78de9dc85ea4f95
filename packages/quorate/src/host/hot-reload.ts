// Replaces the application's functions in a running host, when a development server has evaluated their module again.
// The host runs its own copies of the definitions, so its clients and connections outlive an edit.
import { isDeepStrictEqual } from 'node:util'
import type { AllowIndex, AuthenticateEndUser, StoreDefinition } from '@quorate/cluster'
import { SPEC, fingerprint, isStoreDefinition, nextSerial, specOf } from '@quorate/cluster/internal'
import type { StoreOptions } from './options.ts'

type Spec = ReturnType<typeof specOf>

/** The custom stores and the functions of `endUsers` of one open store. */
export class ReloadableCode {
  /** What to start the host with. */
  readonly options: StoreOptions
  readonly #specs = new Map<string, Spec>()
  /** By store name. A definition with a higher serial number was created after the running one was loaded. */
  readonly #loadedAt = new Map<string, number>()
  #authenticate: AuthenticateEndUser | undefined
  #allowIndex: AllowIndex | undefined
  #hasWarned = false

  constructor(given: StoreOptions) {
    const { stores, endUsers } = given
    this.#authenticate = endUsers?.authenticate
    const authenticate: AuthenticateEndUser = (...args) =>
      (this.#authenticate as AuthenticateEndUser).apply(undefined, args)
    this.#allowIndex = endUsers?.allowIndex
    const allowIndex: AllowIndex | undefined =
      endUsers?.allowIndex && ((read) => this.#allowIndex?.(read) ?? false)
    this.options = {
      ...given,
      // The start of the host reports invalid definitions.
      ...(areDefinitions(stores) && { stores: stores.map((one) => this.#copyOf(one)) }),
      ...(endUsers && { endUsers: { ...endUsers, authenticate, allowIndex } }),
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
    if (typeof endUsers?.allowIndex !== typeof this.#allowIndex) return false
    if (specs.length !== this.#specs.size || !specs.every((spec) => this.#fits(spec))) return false
    for (const spec of specs) this.#load(spec)
    this.#authenticate = endUsers?.authenticate
    this.#allowIndex = endUsers?.allowIndex
    return true
  }

  /** Warns once if `use` gets a newer definition than the host runs, as it does if a program keeps the store on `globalThis`. */
  noteUse(definition: StoreDefinition): void {
    const { name, serial = 0 } = specOf(definition)
    if (this.#hasWarned || serial <= (this.#loadedAt.get(name) ?? Infinity)) return
    if (process.env['NODE_ENV'] === 'production') return
    this.#hasWarned = true
    process.emitWarning(
      `store "${name}" was defined again after openStore, so its old code still runs. For hot reload, call openStore again instead of keeping its result on globalThis`,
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

  #load({ name, program, tasks, file }: Spec): void {
    const running = this.#specs.get(name) as Spec
    Object.assign(running, { file })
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
    endUsers: endUsers && { ...endUsers, authenticate: undefined, allowIndex: undefined, stores },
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
    [program.migrationFailuresMax, program.idempotencyWindowMs, program.indexes],
    [tasks?.concurrency, tasks?.concurrencyByName],
  ]
}

function migrationsOf({ program }: Spec): string {
  return Object.values(program.migrations).map(String).join()
}

/** Never in production, where definitions have no file. */
function isFromSameFile({ file }: Spec, other: Spec): boolean {
  return file !== undefined && file === other.file
}
