// Computes the changes that bring a state to this host's version. Migration functions get a plain copy: a proxy for
// each of a million records would block the host for many times as long.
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
import { earlyDefaults } from './early-defaults.ts'

/** A migration has thrown, has left a state that is not JSON, or has no space for its copy. */
export class MigrationError extends Error {}

/**
 * Yields batches of changes as JSON. An empty batch only lets the caller pause. The state must not change meanwhile.
 *
 * @param limit - runs a migration function, at once or before the next step. Its error is thrown into the generator.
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
    // Reserve space for a full copy, since a migration may add or delete a property in every object of the copy.
    checkGrowth?.(tree.footprint)
    let copy: Container = {}
    for (const _ of tree.captured((capture) => copyTree(capture, { state }, copy))) yield []
    addMissing(copy, earlyDefaults(program, fields))
    for (const [at, migration] of migrations.entries()) {
      if (at > 0) copy = yield* asStored(copy)
      limit(runMigration.bind(undefined, migration, copy['state'], undefined))
      yield []
    }
    addMissing(copy, fields)
    yield* tree.captured((capture) => diff(capture, ['state'], state, copy['state'] as Container))
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    const message = `the migration from version ${from.version} to ${program.version} has failed: ${reason.slice(0, 1_024)}`
    throw new MigrationError(message, { cause })
  }
}

function addMissing(root: Container, fields: readonly Field[]): void {
  const state = root['state'] as Container
  addFields(state, missingFields(state, fields))
}

/**
 * Copies a state without shared objects or prototypes. The next migration then sees what it would see if it were deployed
 * separately.
 */
function* asStored(root: Container): Generator<readonly string[], Container> {
  const stored = new Tree()
  for (const changes of new Tree().captured((capture) => diff(capture, [], {}, root))) {
    for (const change of changes) stored.apply(JSON.parse(change) as Change)
    yield []
  }
  return stored.root
}
