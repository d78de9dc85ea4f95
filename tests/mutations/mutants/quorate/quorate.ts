// Bugs in how a host of the command joins a cluster and remembers its disk.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/quorate/src'

export const mutants: readonly Mutant[] = [
  {
    id: 'quorate-repeated-join-refused',
    file: `${src}/membership/host-directory.ts`,
    find: 'if (id === host.id || (known.peer',
    replace: 'if (fresh || id === host.id || (known.peer',
    breaks:
      'A host whose first request to join got no answer is refused as one that has lost its data.',
    killedBy: ['packages/quorate/test/membership/host-directory.test.ts'],
  },
  {
    id: 'quorate-half-is-a-quorum',
    file: `${src}/membership/availability.ts`,
    find: 'length * 2 >= votersOf',
    replace: 'length * 2 > votersOf',
    breaks: 'A shard of which half the voters answer is reported as unavailable.',
    killedBy: [
      { file: 'packages/quorate/test/cli/cluster.test.ts', name: 'majority of its voters' },
    ],
  },
  {
    id: 'quorate-join-forgets-the-disk',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'else if (request.fresh) {',
    replace: 'else {',
    breaks: 'A host that joins again on an older copy of its disk is refused.',
    killedBy: [
      { file: 'packages/quorate/test/membership/host-directory.test.ts', name: 'again with data' },
    ],
  },
  {
    id: 'quorate-one-host-forgets-the-first-disk',
    file: 'packages/quorate/src/membership/host-directory.ts',
    find: 'if (isNew || known?.peer !== peer) {',
    replace: 'if (known?.peer !== peer) {',
    breaks: 'All hosts accept a host that was never placed and joins again on an empty disk.',
    killedBy: [
      { file: 'packages/quorate/test/membership/host-directory.test.ts', name: 'never placed' },
    ],
  },
]
