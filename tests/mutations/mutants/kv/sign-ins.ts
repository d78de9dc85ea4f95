// Bugs in the end of sign-ins, and in requests of clients that have made none.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'sign-ins-trusted-afterwards',
    file: 'packages/kv/src/access/host-guard.ts',
    find: 'wasOn && !isDoubted',
    replace: 'wasOn',
    breaks: 'A request that a host sent before it knew of users is not done.',
    killedBy: [
      {
        file: 'packages/kv/test/access/unchecked-requests.test.ts',
        name: 'adds no admin',
      },
    ],
  },
  {
    id: 'sign-ins-records-passed-on',
    file: 'packages/kv/src/server/guarded.ts',
    find: 'if (demand.ofHosts === true) {',
    replace: 'if (demand.ofHosts === true && access.isOn) {',
    breaks: 'No client gets the hashes of passwords through a new host.',
    killedBy: [
      {
        file: 'packages/kv/test/access/unchecked-requests.test.ts',
        name: 'no hashes',
      },
    ],
  },
  {
    id: 'sign-ins-endless',
    file: 'packages/kv/src/server/kv-session.ts',
    find: 'if (this.#server.store.access.isOn) this.signOut()',
    replace: 'if (!this.#server.store.access.isOn) this.signOut()',
    breaks: 'A sign-in ends after its time.',
    killedBy: [
      {
        file: 'packages/kv/test/access/sign-ins.test.ts',
        name: 'ends after its time',
      },
    ],
  },
  {
    id: 'sign-ins-redis-without-pause',
    file: 'packages/resp/src/sign-in-timer.ts',
    find: 'this.#hasSent = true',
    replace: 'this.#hasSent = false',
    breaks: 'A busy Redis client keeps its connection until the end of its sign-in.',
    killedBy: [
      {
        file: 'packages/resp/test/sign-ins.test.ts',
        name: 'busy one',
      },
    ],
  },
  {
    id: 'sign-ins-redis-transaction',
    file: 'packages/resp/src/client.ts',
    find: "this.#isInTransaction ? 'transaction' : 'closing'",
    replace: "'closing'",
    breaks: 'A Redis client learns that its watched keys are lost.',
    killedBy: [
      {
        file: 'packages/resp/test/sign-ins.test.ts',
        name: 'refuses what follows',
      },
    ],
  },
  {
    id: 'sign-ins-page-endless',
    file: 'packages/quorate/src/server/http/page-sign-in.ts',
    find: '  if (signedInMs(request) !== undefined) return\n',
    replace: '',
    breaks: 'Loading the dashboard does not prolong its sign-in.',
    killedBy: [
      {
        file: 'packages/quorate/test/server/http/sign-ins.test.ts',
        name: 'browser',
      },
    ],
  },
  {
    id: 'sign-ins-outdated-answer',
    file: 'packages/kv/src/access/host-guard.ts',
    find: 'if (!isCurrent) return',
    replace: 'if (!isCurrent && version < 0) return',
    breaks: 'A host is asked again after all users were removed or its connection was replaced.',
    killedBy: [
      {
        file: 'packages/kv/test/access/unchecked-requests.test.ts',
        name: 'is not trusted for an answer',
      },
    ],
  },
  {
    id: 'sign-ins-restart-needs-map',
    file: 'packages/kv/src/access/host-guard.ts',
    find: '      version = 0\n',
    replace: '',
    breaks: 'A restarted host serves its program and operators without a majority of the map.',
    killedBy: [
      { file: 'packages/kv/test/access/unknown-users.test.ts', name: 'a restarted host serves' },
    ],
  },
]
