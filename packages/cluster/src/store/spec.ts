// A spec is the validated, untyped form of a custom store's definition. Hosts and clients use it
// internally.
import { QuorateError, isId } from '@quorate/core'
import type { Partitioner } from '@quorate/core'
import { requirePart, sharedState } from '@quorate/core/internal'
import type { SnapshotPolicy } from '@quorate/runtime'
import type { Program, TaskSettings } from '@quorate/runtime/internal'
import { SET_SHARDS_MAX } from '../map/set-changes.ts'
import { isRanged } from '../routing/fingerprint.ts'
import type { StoreDefinition } from './definition.ts'

/**
 * The property under which a definition holds its spec. It is a global symbol, because an
 * application may load several copies of this package.
 */
export const SPEC: unique symbol = Symbol.for('quorate.storeSpec')

export interface StoreSpec {
  readonly name: string
  readonly partitioner: Pick<Partitioner, 'shards' | 'shardOf'>
  readonly program: Program
  readonly replicas: number | undefined
  readonly snapshots: SnapshotPolicy | undefined
  /** The task functions and their settings. `withTasks` sets this field. */
  readonly tasks?: TaskSettings
  readonly serial?: number
  /** The file that called `defineStore`. Hot reload uses this field. */
  readonly file?: string | undefined
}

/**
 * Returns the next serial number for a definition. The numbers increase within a process, so hot
 * reload can tell which of two definitions is newer.
 */
export const nextSerial = (): number => ++sharedState('store-serial', () => ({ last: 0 })).last

/** Whether a value is a result of `defineStore`. */
export function isStoreDefinition(value: unknown): value is StoreDefinition {
  return SPEC in Object(value)
}

/** @throws QuorateError `INVALID_OPTIONS` unless `definition` is a result of `defineStore` */
export function specOf(definition: unknown): StoreSpec {
  const spec = (definition as { readonly [SPEC]?: StoreSpec } | null | undefined)?.[SPEC]
  if (spec !== undefined) return spec
  throw new QuorateError('INVALID_OPTIONS', 'a custom store must be a result of defineStore({ … })')
}

/** Validates the spec of `defineStore`, and returns it with a serial number. */
export function checkSpec(spec: StoreSpec): StoreSpec {
  const { name, partitioner, program } = spec
  const example = 'hashRing({ shards: 16 })'
  requirePart('the partitioner of defineStore', partitioner, ['shardOf'], example)
  const demand = (isMet: boolean, rule: string): void => {
    if (!isMet) throw new QuorateError('INVALID_OPTIONS', `defineStore: ${rule}`)
  }
  demand(isId(name) && name.length <= 48, 'name must be 1 to 48 of A-Z, a-z, 0-9, "_" and "-"')
  const { shards } = partitioner
  demand(
    !isRanged(partitioner) && Number.isInteger(shards) && shards >= 1 && shards <= SET_SHARDS_MAX,
    `the partitioner must have a fixed number of 1 to ${SET_SHARDS_MAX} shards`,
  )
  const twice = Object.keys(program.queries).find((each) => Object.hasOwn(program.commands, each))
  demand(twice === undefined, `"${twice}" must not be both a command and a query`)
  return { ...spec, serial: nextSerial() }
}
