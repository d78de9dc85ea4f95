// Computes the changes that migrate a shard's state to the version of the store that this host
// runs. This file handles stores with `initial`, which have one state per shard.
//
// Migration functions work on a plain copy of the state. The changes are then found by comparing
// that copy with the original. Recording the changes through proxies, as commands do, would block
// the host many times longer if the state has a million objects.
import type { Change } from '../../../json/changes.ts'
import { diff } from '../../../json/diff.ts'
import { addFields, missingFields, newFields } from '../../../json/new-fields.ts'
import type { Field } from '../../../json/new-fields.ts'
import { copyTree } from '../../../json/snapshot.ts'
import { Tree } from '../../../json/tree.ts'
import type { Container } from '../../../json/values.ts'
import type { ProgramContext } from '../../replica/context.ts'
import type { Ledger } from '../../state/machine.ts'
import { migrationsAfter, runMigration } from '../../program.ts'

/**
 * Reports that a migration has thrown, that its result is not JSON, or that the storage quota has
 * no space for the copy of the state.
 */
export class MigrationError extends Error {}

/**
 * Yields the changes in groups, each change as a JSON string. An empty group only gives the caller
 * a chance to pause. The state must not change until the generator has finished.
 *
 * @param limit - runs a migration function, under a time limit if there is one. `limit` may run the
 *   function immediately, or may postpone it. A postponed function must run before the generator is
 *   resumed, and if it throws, the caller must pass the error to the generator's `throw` method.
 */
export function* migrationSteps(
  { machine, checkGrowth }: Pick<ProgramContext, 'machine' | 'checkGrowth'>,
  from: Ledger,
  limit: (work: () => void) => unknown,
): Generator<readonly string[]> {
  const { tree, state, program } = machine
  const fields = newFields(from.initial, program.initial)
  const migrations = migrationsAfter(program, from.version)
  if (migrations.length === 0) {
    for (const [path, key, value] of missingFields(state, fields))
      yield [JSON.stringify(['set', ['state', ...path], key, value] satisfies Change)]
    return
  }
  try {
    // Check that the copy fits the quota. Use `tree.footprint`, because `tree.bytes` subtracts the
    // memory that objects save by having the same property names. The copy may lose that saving,
    // because a migration may add or delete a property in every object.
    checkGrowth?.(tree.footprint)
    let copy: Container = {}
    for (const _ of tree.captured((capture) => copyTree(capture, { state }, copy))) yield []
    for (const [at, migration] of migrations.entries()) {
      if (at > 0) copy = yield* asStored(copy)
      limit(runMigration.bind(undefined, migration, copy['state'], undefined))
      yield []
    }
    const migrated = copy['state'] as Container
    addFields(migrated, missingFields(migrated, fields))
    yield* tree.captured((capture) => diff(capture, ['state'], state, migrated))
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `the migration from version ${from.version} to ${program.version} has failed: ${reason.slice(0, 1_024)}${defaultsHint(fields, cause)}`
    throw new MigrationError(message, { cause })
  }
}

/** Explains a `TypeError` of a migration that may have expected the default value of a new field. */
export function defaultsHint(fields: readonly Field[], thrown: unknown): string {
  const [path, key] = fields[0] ?? []
  if (path === undefined || !(thrown instanceof TypeError)) return ''
  return ` (new fields, such as "${[...path, key].join('.')}", get their defaults after the migrations; to use one, first set it with ??=)`
}

/**
 * Copies a state into the form that it would have after being stored: without prototypes, and with
 * no object referenced twice. When several migrations run in a row, each then gets the same input
 * as if each version had been deployed separately.
 */
function* asStored(root: Container): Generator<readonly string[], Container> {
  const stored = new Tree()
  for (const changes of new Tree().captured((capture) => diff(capture, [], {}, root))) {
    for (const change of changes) stored.apply(JSON.parse(change) as Change)
    yield []
  }
  return stored.root
}
