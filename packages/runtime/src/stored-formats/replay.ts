// Replays a log that holds the commands themselves, so that every replica runs them. Release 0.2.0
// wrote such logs, and so did `commandMachine` up to release 0.8.0. They cannot be converted when a
// replica opens, because only consensus knows which entries are committed. The tests
// `upgrade/custom-stores` and `upgrade/replayed-group` need this file.
import { QuorateError } from '@quorate/core'
import type { Tree } from '../json/tree.ts'
import { copyOf } from '../json/values.ts'
import type { Container } from '../json/values.ts'
import {
  EXPIRED,
  errorResponse,
  replayedErrorResponse,
  valueResponse,
} from '../program/calls/messages.ts'
import type { CallRequest, OpenRequest, Request } from '../program/calls/messages.ts'
import type { Failure } from '../program/calls/stacks.ts'
import { invokeUnguarded } from '../program/program.ts'
import type { Program } from '../program/program.ts'
import type { Sessions } from '../program/state/sessions.ts'
import { ReplayDraft } from './replay-draft.ts'

/**
 * The result of a request that is logged after the group has switched to effects. A host of release
 * 0.8.0 recognizes these exact bytes, and then submits the request of its `commandClient` again.
 */
export const NOT_REPLAYED: string = errorResponse(
  new QuorateError(
    'NOT_SUPPORTED',
    'this group no longer replays commands: call it through replicate of a release after 0.2.0',
  ),
)

/** The parts of a program's state machine that a replayed request uses. */
interface Replaying {
  readonly program: Program
  readonly sessions: Sessions
  readonly tree: Tree
  readonly state: Container
  onFailure(failure: Failure): void
}

/** The first session of a log brings the initial state. */
interface LoggedOpen extends OpenRequest {
  readonly initial: object
}

/** Runs a logged request on this replica, and returns its response. */
export function replay(machine: Replaying, request: Request): string {
  const { sessions, tree } = machine
  if (request.type === 'call') {
    const { session, seq, floor } = request
    return sessions.once(session, seq, floor, () => replayCall(machine, request)) ?? EXPIRED
  }
  if (sessions.opened === 0)
    tree.put(tree.root, 'state', copyOf((request as LoggedOpen).initial, 'initial'))
  return valueResponse(sessions.open(request.nonce))
}

function replayCall(machine: Replaying, call: CallRequest): string {
  const { commands, version } = machine.program
  if (!Object.hasOwn(commands, call.name) || version > 1) {
    // Stop the replica. If it skipped the command or ran different code, its state would diverge
    // from the other replicas.
    const message = `"${call.name}" is not defined on this host as it was when it was logged; restart the host with version 1 of the program, which must define it`
    throw new QuorateError('STATE_MACHINE_FAILED', message)
  }
  const draft = new ReplayDraft()
  try {
    // When the command was logged, `this` was the object of all commands, whatever the program is now.
    const state = draft.of(machine.state)
    const response = invokeUnguarded(machine.program, 'command', call, state, commands)
    draft.commit()
    return response
  } catch (error) {
    draft.rollBack()
    const failure = replayedErrorResponse(error)
    machine.onFailure({ kind: 'command', name: call.name, failure, thrown: error })
    return failure
  }
}
