// Implements `StateForm`, the operations that depend on how a shard's state is laid out, for stores
// with `perKey`. In such a store, each key has a record with its own state, version and timers.
import { QuorateError, defined } from '@quorate/core'
import { ROOT } from '../../../json/effects.ts'
import type { Position } from '../../../json/effects.ts'
import { emptyLike } from '../../../json/values.ts'
import type { Container } from '../../../json/values.ts'
import { valueResponse } from '../../calls/messages.ts'
import type { Invocation } from '../../calls/messages.ts'
import { KEY_BYTES_MAX, checkPlacement, isCallKey } from '../../state/placement.ts'
import { invoke } from '../../program.ts'
import type { ShardState, StateForm } from '../../state/state-form.ts'
import { isInRange } from '../indexes/index-entries.ts'
import { fieldsToAdd } from './default-fields.ts'
import { runOnRecord } from './record-commands.ts'
import { migratedCopy, notMigratedError } from './record-migration.ts'
import { changeRecord } from './record-writes.ts'
import { needsMigration } from './record.ts'
import type { StoredRecord } from './record.ts'

const RECORDS: Position = { parent: ROOT, key: 'state', depth: 1 }

export const recordForm: StateForm = {
  declarationType: 'declareRecords',
  snapshotFormat: 3,
  migrationEntry: 'raise',
  firstState: () => emptyLike({}),
  // New fields of `perKey` are added to each record separately, never to the shard as a whole.
  newFields: () => [],
  load: (records, clock) => records.load(clock),
  apply: (machine, change) => machine.reportRecord(machine.records.apply(change)),
  checkKey({ records, placement }, key) {
    if (typeof key === 'string') {
      // The key of an existing record was checked when the record was created.
      if (records.has(key)) return
      checkLength(key)
    }
    checkPlacement(key, placement)
  },
  recordOf,
  scopeOf: recordOf,
  positionOf: (key) => ({ parent: RECORDS, key: checked(key), depth: 2 }),
  runQuery(machine, query, draft) {
    const { program, shard } = machine
    const state = currentState(machine, query)
    if (state === undefined && query.each !== undefined) return valueResponse(undefined)
    if (state && query.within && !isInRange(query.within, checked(query.key), state))
      return valueResponse(undefined)
    const context = { user: query.user, key: query.key, shard, exists: state !== undefined }
    const root = state ?? program.initial
    return invoke(program, 'query', query, draft?.viewOf(root) ?? machine.view(root), context)
  },
  runCommand: (runner, kind, call) => runOnRecord(runner, kind, call, checked(call.key)),
  change: (runner, key, write) => changeRecord(runner, checked(key), write),
  timerScopes: ({ records }, onlyKey, isWorkOnly) => {
    if (onlyKey !== undefined) return [onlyKey]
    return isWorkOnly ? records.keysWithWork() : records.keysWithTimers()
  },
}

function checked(key: string | undefined): string {
  return defined(key, 'a call of a record has a key')
}

function checkLength(key: string): void {
  if (isCallKey(key)) return
  const message = `a key must have at most ${KEY_BYTES_MAX} bytes; use a shorter id or a hash`
  throw new QuorateError('LIMIT_EXCEEDED', message)
}

function recordOf({ records }: ShardState, key: string | undefined): StoredRecord | undefined {
  return key === undefined ? undefined : records.get(key)
}

/**
 * Returns the state that a query sees, or `undefined` if its key does not exist. If the record
 * needs a migration or new default fields, the result is an updated copy of the state. The copy is
 * not stored.
 */
function currentState(machine: ShardState, query: Invocation): Container | undefined {
  const { program, shard, version } = machine
  const record = recordOf(machine, query.key)
  if (record?.state === undefined) return undefined
  if (!needsMigration(record, version) && fieldsToAdd(record, program.initial).length === 0)
    return record.state
  try {
    return migratedCopy(program, record, { key: query.key, shard, now: machine.timeMs }).state
  } catch (cause) {
    throw notMigratedError(query, program.version, cause)
  }
}
