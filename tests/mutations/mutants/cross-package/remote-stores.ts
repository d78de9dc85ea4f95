// Bugs in what the runtime lets remote callers of custom stores see and do.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'remote-stores-caller-gets-stack',
    file: 'packages/runtime/src/program/calls/stacks.ts',
    find: 'call.isFromHost !== true || ',
    replace: '',
    breaks: 'A remote caller never gets a stack.',
    killedBy: [{ file: 'packages/cluster/test/store/errors.test.ts', name: 'the stack of a bug' }],
  },
  {
    id: 'remote-stores-internal-command',
    file: 'packages/runtime/src/program/program.ts',
    find: 'call.isFromHost !== true',
    replace: 'false',
    breaks: 'An older gateway does not expose an internal command.',
    killedBy: [{ file: 'packages/cluster/test/store/end-users.test.ts', name: 'internal command' }],
  },
  {
    id: 'remote-stores-session-share',
    file: 'packages/runtime/src/program/batches/batch.ts',
    find: 'call.isEndUser &&',
    replace: 'false &&',
    breaks: 'An end user cannot fill the session table.',
    killedBy: [{ file: 'packages/cluster/test/store/end-users.test.ts', name: 'unacknowledged' }],
  },
]
