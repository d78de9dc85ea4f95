// Bugs in remote calls and subscriptions of custom stores.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'remote-stores-no-failover',
    file: 'packages/cluster/src/store/remote/remote-hosts.ts',
    find: 'this.#failedAtMs.set(link, clock.now())',
    replace: '',
    breaks: 'A client leaves a host that is cut off.',
    killedBy: [
      { file: 'packages/cluster/test/store/remote.test.ts', name: 'raft: commands run once' },
    ],
  },
  {
    id: 'remote-stores-stale-first-result',
    file: 'packages/cluster/src/store/queries/shard-subscriptions.ts',
    find: 'joining.add(subscriber)',
    replace: "if (shared.response !== '') subscriber.onResponse(shared.response)",
    breaks: 'The first result of a subscription is linearizable.',
    killedBy: [
      { file: 'packages/cluster/test/store/remote.test.ts', name: 'the first result includes' },
    ],
  },
  {
    id: 'remote-stores-session-of-another-user',
    file: 'packages/cluster/src/store/remote/untrusted.ts',
    find: '\\d{1,16}$/',
    replace: '\\d{1,16}/',
    breaks: "A client cannot name another user's session.",
    killedBy: [{ file: 'packages/cluster/test/store/untrusted.test.ts', name: 'another shape' }],
  },
  {
    id: 'remote-stores-reader-writes',
    file: 'packages/quorate/src/server/stores/store-needs.ts',
    find: "keyNeed('write',",
    replace: "keyNeed('read',",
    breaks: 'A command needs write.',
    killedBy: [
      { file: 'packages/quorate/test/server/stores.test.ts', name: 'commands need write' },
    ],
  },
  {
    id: 'remote-stores-writer-cancels-timers',
    file: 'packages/quorate/src/server/stores/store-needs.ts',
    find: "keyNeed('admin', key)",
    replace: "keyNeed('write', key)",
    breaks: 'Listing and cancelling timers needs admin.',
    killedBy: [{ file: 'packages/quorate/test/cli/timers.test.ts', name: 'timers need admin' }],
  },
  {
    id: 'remote-stores-caller-gets-stack',
    file: 'packages/runtime/src/program/calls/stacks.ts',
    find: 'call.isFromHost !== true || ',
    replace: '',
    breaks: 'A remote caller never gets a stack.',
    killedBy: [{ file: 'packages/cluster/test/store/errors.test.ts', name: 'the stack of a bug' }],
  },
  {
    id: 'remote-stores-result-after-revocation',
    file: 'packages/cluster/src/store/remote/store-session.ts',
    find: "this.#authorize('watch')",
    replace: "this.#authorize('describe')",
    breaks: 'A subscription gets no result after a revocation.',
    killedBy: [{ file: 'packages/quorate/test/server/stores.test.ts', name: 'user revoke' }],
  },
  {
    id: 'remote-stores-expired-token',
    file: 'packages/cluster/src/store/end-users/token-gate.ts',
    find: "this.#end('the token has expired')",
    replace: '{}',
    breaks: "An end user's connection ends with its token.",
    killedBy: [{ file: 'packages/cluster/test/store/end-users.test.ts', name: 'renews its token' }],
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
  {
    id: 'remote-stores-command-by-get',
    file: 'packages/quorate/src/server/http/stores.ts',
    find: "isPost ? undefined : 'GET'",
    replace: 'undefined',
    breaks: 'A link cannot run a command.',
    killedBy: [{ file: 'packages/quorate/test/server/stores.test.ts', name: 'commands by GET' }],
  },
]
