// Messages that are repeated faster than a slow line or a full disk takes them.
import type { Mutant } from '../../src/mutant.ts'

const slowLine = 'packages/raft/test/replication/slow-line.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'repeats-probe-with-entries',
    file: 'packages/raft/src/leader/replication.ts',
    find: '    !p.probing &&\n    p.next',
    replace: '    p.next',
    breaks: 'A new voter behind a slow line joins.',
    killedBy: [{ file: slowLine, name: 'a new voter' }],
  },
  {
    id: 'repeats-removal-for-each-request',
    file: 'packages/raft/src/extensions/removed-members.ts',
    find: '  if (r.now < r.notifyRemovedAfter) return\n',
    replace: '',
    breaks: 'The line to a removed replica does not fill with copies of entries.',
    killedBy: [{ file: slowLine, name: 'a removed replica' }],
  },
]
