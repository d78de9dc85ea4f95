// Implements `StateForm` for programs run by `replicate`, and for stores that are defined with the
// option `initial`. In this form, all keys of a shard share one state and one set of timers.
import { ROOT } from '../../json/effects.ts'
import { newFields } from '../../json/new-fields.ts'
import { ignore } from '../../time/waiting.ts'
import { checkPlacement } from './placement.ts'
import { invoke } from '../program.ts'
import type { StateForm } from './state-form.ts'

export const sharedForm: StateForm = {
  declarationType: 'declare',
  snapshotFormat: 2,
  migrationEntry: 'claim',
  firstState: (initial) => initial,
  newFields,
  load: ignore,
  apply: ({ tree }, change) => tree.apply(change),
  checkKey({ placement }, key) {
    if (key !== undefined) checkPlacement(key, placement)
  },
  recordOf: () => undefined,
  scopeOf: ({ tree }) => tree.root,
  positionOf: () => ROOT,
  runQuery(machine, query) {
    const context = { user: query.user, shard: machine.shard }
    return invoke(machine.program, 'query', query, machine.view(), context)
  },
  runCommand: (runner, kind, call) =>
    runner.run(kind, call, { timerKey: call.key, delete: refuseDelete }).response,
  change: ({ writes }, key, write) => void writes.change(key, write),
  timerScopes: () => [undefined],
}

function refuseDelete(): never {
  throw new TypeError('this.delete() needs perKey; with initial, delete a part of the state')
}
