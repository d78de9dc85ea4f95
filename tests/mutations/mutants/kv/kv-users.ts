// Bugs in the rights of users: each lets a client do what its user may not, by one way or another.
import type { Mutant } from '../../src/mutant.ts'

const access = 'packages/kv/src/access'
const rights = 'packages/kv/test/access/rights.test.ts'
const hosts = 'packages/kv/test/access/hosts.test.ts'
const http = 'packages/quorate/test/server/http/users.test.ts'
const redis = 'packages/resp/test/users.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-users-range-by-its-start',
    file: 'packages/kv/src/users/rights.ts',
    find: "if (next === '' || (end !== undefined && next >= end)) return true",
    replace: 'if (next !== undefined) return true',
    breaks: 'A range needs the right for all of its keys.',
    killedBy: [{ file: rights, name: 'are those for all of its keys' }],
  },
  {
    id: 'kv-users-unchecked-call-retried',
    file: 'packages/kv/src/embedded/caller-store.ts',
    find: 'if (refusal !== undefined) own.abort(refusal)',
    replace: '',
    breaks: 'A host on an empty disk gets no anonymous call through.',
    killedBy: [{ file: 'packages/kv/test/access/empty-host.test.ts', name: 'no anonymous caller' }],
  },
  {
    id: 'kv-users-conditions-are-free',
    file: `${access}/demands.ts`,
    find: "const needs = comparisons.map(({ key }) => keyNeed('read', key))",
    replace: "const needs = comparisons.slice(0, 0).map(({ key }) => keyNeed('read', key))",
    breaks: 'Conditions of a transaction do not show what a user may not read.',
    killedBy: [{ file: rights, name: 'transact' }],
  },
  {
    id: 'kv-users-hosts-requests-for-admins',
    file: `${access}/access.ts`,
    find: "if (demand.ofHosts === true) return refuse('only hosts of the cluster may ask for this')",
    replace: '',
    breaks: 'No client, whatever its rights, is given the hashes of passwords.',
    killedBy: [{ file: rights, name: 'user-records is for hosts alone' }],
  },
  {
    id: 'kv-users-rights-without-end',
    file: `${access}/access.ts`,
    find: 'this.#time.isConfirmedWithin(RIGHTS_VALID_MS)',
    replace: 'this.#time.isConfirmedWithin(Infinity)',
    breaks: 'A host that is cut off does not go by its old rights for ever.',
    killedBy: [{ file: hosts, name: 'for a time that has an end' }],
  },
  {
    id: 'kv-users-hosts-of-any-release',
    file: `${access}/host-guard.ts`,
    find: 'if (!this.#context.access.isOn || this.#known.has(from)) return true',
    replace: 'if (!this.#context.access.isOn || from !== undefined) return true',
    breaks: 'A host that checks no rights gets no answer from the others.',
    killedBy: [{ file: hosts, name: 'gets no answer from the others' }],
  },
  {
    id: 'kv-users-sessions-of-others',
    file: 'packages/kv/src/server/guarded.ts',
    find: 'if (owner === user) return go(respond)',
    replace: 'if (owner !== undefined) return go(respond)',
    breaks: 'A user cannot ask for the answers that are kept for another one.',
    killedBy: [{ file: hosts, name: 'is that of the user' }],
  },
  {
    id: 'kv-users-open-after-a-restart',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'context.store.access.turnOn()',
    replace: '',
    breaks: 'A host refuses clients after a restart until it knows their rights.',
    killedBy: [{ file: hosts, name: 'where it does not hold the map' }],
  },
  {
    id: 'kv-users-promise-without-end',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'if (host.clock.now() - sinceMs > RIGHTS_VALID_MS) access.turnOn()',
    replace: 'void sinceMs',
    breaks:
      'A host that is cut off before the first user comes does not serve every client for ever.',
    killedBy: [{ file: hosts, name: 'waits for as long as rights are valid' }],
  },
  {
    id: 'kv-users-promise-lost-with-a-removal',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'if (usersRemoved > this.#promisedAfter) this.#forget()',
    replace: 'if (usersRemoved > this.#promisedAfter * 0) this.#forget()',
    breaks:
      'A host that learns late of the removal of all users keeps its promise for the next first user.',
    killedBy: [
      { file: 'packages/kv/test/access/unknown-users.test.ts', name: 'keeps its promise' },
    ],
  },
  {
    id: 'kv-users-trusted-across-a-removal',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'after < stored.version) store.access.turnOff()',
    replace: 'after < stored.version) void after',
    breaks:
      'A host that has missed a time without users asks the others again whether they check their clients.',
    killedBy: [
      { file: 'packages/kv/test/access/unchecked-requests.test.ts', name: 'has missed the time' },
    ],
  },
  {
    id: 'kv-users-join-beside-the-first',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'const done = this.#arrivals.then(() => {',
    replace: 'const done = Promise.resolve().then(() => {',
    breaks: 'A host that joins while the first user is added has to check its clients.',
    killedBy: [{ file: hosts, name: 'is asked before it joins' }],
  },
  {
    id: 'kv-users-cordon-adds-unchecked',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: "command.state === 'active' || !isThere",
    replace: "command.state === 'active'",
    breaks: 'A host that a cordon adds has to check its clients.',
    killedBy: [{ file: hosts, name: 'is not added by a cordon' }],
  },
  {
    id: 'kv-users-conflict-as-allowed',
    file: `${access}/access.ts`,
    find: 'if (isChange === true && answer !== undefined && !decodeChangeResult(answer).ok) return',
    replace: 'void answer',
    breaks: 'The audit log shows as made only what was made.',
    killedBy: [{ file: 'packages/kv/test/access/audit.test.ts', name: 'did not apply' }],
  },
  {
    id: 'kv-users-sessions-forgotten',
    file: `${access}/session-owners.ts`,
    find: 'for (const one of known) this.add(...one)',
    replace: 'void known',
    breaks: 'Hosts that restart one after the other still know whose sessions are.',
    killedBy: [
      { file: 'packages/kv/test/access/session-owners.test.ts', name: 'before the others restart' },
    ],
  },
  {
    id: 'kv-users-forgotten',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'if (access.version > 0 && usersRemoved > access.version) this.#turnOff(usersRemoved)',
    replace: 'if (access.version > usersRemoved * 0) this.#turnOff(usersRemoved)',
    breaks: 'A map that knows no users lets no client in.',
    killedBy: [{ file: hosts, name: 'is not forgotten' }],
  },
  {
    id: 'kv-users-tokens-without-end',
    file: `${access}/access.ts`,
    find: 'return token !== undefined && this.#isLive(token) ? token : undefined',
    replace: 'return token',
    breaks: 'A token ends when it was to end.',
    killedBy: [{ file: http, name: 'is out once its token' }],
  },
  {
    id: 'kv-users-stale-users',
    file: 'packages/kv/src/access/access.ts',
    find: 'demand.isDiagnosis === true && ',
    replace: '',
    breaks: 'Unconfirmed users permit only diagnosis.',
    killedBy: [{ file: 'packages/kv/test/access/checks.test.ts', name: 'permit only diagnosis' }],
  },
  {
    id: 'kv-users-http-as-the-host',
    file: 'packages/quorate/src/server/http/http.ts',
    find: 'const store = this.#store.forCaller(user, memory.reads)',
    replace: 'const store = kv',
    breaks: 'Requests over HTTP are made with the rights of their user.',
    killedBy: [{ file: http, name: 'GET /v1/kv/{key} needs its rights' }],
  },
  {
    id: 'kv-users-redis-at-the-end',
    file: 'packages/resp/src/commands/transactions.ts',
    find: 'users.check(session.caller, command, args)',
    replace: 'void users',
    breaks: 'A right that is taken away before EXEC counts.',
    killedBy: [{ file: redis, name: 'is refused in a transaction' }],
  },
  {
    id: 'kv-users-sessions-asked-for-once',
    file: `${access}/session-owners.ts`,
    find: 'isWorthRepeating(reply.error)',
    replace: 'reply.error.retryable',
    breaks: 'A host learns whose sessions are although an answer is lost.',
    killedBy: [
      { file: 'packages/kv/test/access/session-owners.test.ts', name: 'the first answer is lost' },
    ],
  },
  {
    id: 'kv-users-opening-waits-for-all',
    file: 'packages/kv/src/access/session-owners.ts',
    find: 'let missing = Math.ceil(hosts.length / 2)',
    replace: 'let missing = hosts.length',
    breaks: 'A frozen replica does not delay the opening of a session.',
    killedBy: [
      { file: 'packages/kv/test/access/session-owners.test.ts', name: 'announcing a session' },
    ],
  },
  {
    id: 'kv-users-session-of-new-range',
    file: 'packages/kv/src/replica/store.ts',
    find: 'this.routes.all[shard]?.members ?? this.#hosts',
    replace: 'this.routes.route(shard).members',
    breaks: 'A user can write to a new range through a host whose map does not have it yet.',
    killedBy: [{ file: 'packages/kv/test/access/session-owners.test.ts', name: 'new range' }],
  },
  {
    id: 'kv-users-check-before-pending-entry',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'if (appliedIndex < lastIndex) await',
    replace: 'if (appliedIndex > lastIndex) await',
    breaks: 'A change of hosts or users is checked against a proposal that has timed out.',
    killedBy: [{ file: 'packages/kv/test/access/arrivals.test.ts', name: 'has timed out' }],
  },
  {
    id: 'kv-users-check-of-earlier-epoch',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: 'consensus().epoch === epoch',
    replace: 'consensus().epoch >= epoch',
    breaks: 'The first user is not proposed after a check that another leader has outdated.',
    killedBy: [{ file: 'packages/kv/test/access/arrivals.test.ts', name: 'at another leader' }],
  },
  {
    id: 'kv-users-promise-ended-by-a-read',
    file: 'packages/kv/src/placement/reconcile/user-keeper.ts',
    find: "await askLeader({ op: 'change', command: NO_CHANGE }, READ)",
    replace: "await askLeader({ op: 'placement' }, READ)",
    breaks:
      'A host keeps its promise to check its clients while the first user can still be committed.',
    killedBy: [
      { file: 'tests/integration/test/reads/revived-first-user.test.ts', name: 'decided late' },
    ],
  },
]
