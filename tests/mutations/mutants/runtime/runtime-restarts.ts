// Calls that are confused with those of an earlier start of their host.
import type { Mutant } from '../../src/mutant.ts'

const calls = 'packages/runtime/src/rpc/calls.ts'
const killedBy = ['packages/runtime/test/host/restarts.test.ts']

export const mutants: readonly Mutant[] = [
  {
    id: 'runtime-restarts-same-numbers',
    file: calls,
    find: 'random.uint32() * 2 ** 16',
    replace: 'random.uint32() * 0',
    breaks: 'The answer to a call of an earlier start answers no later call.',
    killedBy,
  },
  {
    id: 'runtime-restarts-answer-on-next-connection',
    file: calls,
    find: 'this.#arrivals.get(from) === connection',
    replace: 'connection !== undefined',
    breaks: 'A call is answered only on the connection that brought it.',
    killedBy,
  },
  {
    id: 'runtime-restarts-replaced-connection-kept',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'this.#calls.peerLost(peer)',
    replace: "if (state === 'unreachable') this.#calls.peerLost(peer)",
    breaks: 'A new connection ends the calls of the one that it replaces.',
    killedBy,
  },
  {
    id: 'runtime-restarts-drop-before-release',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'await this.#replicas.get(group)?.release()',
    replace: 'this.#replicas.delete(group)',
    breaks: 'A group is dropped only after its replica has released the log.',
    killedBy: [
      { file: 'packages/runtime/test/host/late-ends.test.ts', name: 'dropped after that end' },
    ],
  },
  {
    id: 'runtime-restarts-later-signal-ignored',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'this.#drainEnd.abort()',
    replace: 'void (this.#draining ?? this.#drainEnd.abort())',
    breaks: 'An aborted close does not wait for an earlier drain.',
    killedBy: [
      { file: 'packages/runtime/test/host/closing.test.ts', name: 'ends an earlier drain' },
    ],
  },
  {
    id: 'runtime-restarts-cancelled-snapshot-outlives-close',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'await this.exclusive(() => this.log.close())',
    replace: 'await this.log.close()',
    breaks: 'State machine and log are idle once a replica is closed.',
    killedBy: [
      { file: 'packages/runtime/test/host/late-ends.test.ts', name: 'its caller has cancelled' },
    ],
  },
  {
    id: 'runtime-restarts-unwritten-snapshot-not-ended',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'await abandon(captured).catch(ignore)',
    replace: '',
    breaks: 'The iteration of a snapshot is ended also if its writer cannot be opened.',
    killedBy: [
      { file: 'packages/runtime/test/host/late-ends.test.ts', name: 'releases the captured state' },
    ],
  },
  {
    id: 'runtime-restarts-fraction-of-an-entry-kept',
    file: 'packages/runtime/src/snapshot/retention.ts',
    find: 'Math.ceil(numberOr(policy.keepEntries, TAIL_ENTRIES))',
    replace: 'numberOr(policy.keepEntries, TAIL_ENTRIES)',
    breaks: 'A log is compacted to the index of an entry.',
    killedBy: [
      { file: 'packages/runtime/test/snapshot/snapshots.test.ts', name: 'keeps whole entries' },
    ],
  },
  {
    id: 'runtime-restarts-membership-compared-by-version',
    file: 'packages/runtime/src/replica/replica.ts',
    find: ' || !sameMembers(previous, membership)',
    replace: '',
    breaks: 'Each change of the membership in force is an event.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/replica-calls.test.ts',
        name: 'replaces another of the same version',
      },
    ],
  },
  {
    id: 'runtime-restarts-unknown-read-mode-by-lease',
    file: 'packages/runtime/src/replica/replica.ts',
    find: "isKnown ? mode : 'quorum'",
    replace: 'mode',
    breaks: 'A read depends on clocks only if its caller has asked for that.',
    killedBy: [
      { file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a read of an unknown mode' },
    ],
  },
  {
    id: 'runtime-restarts-policy-without-a-number',
    file: 'packages/runtime/src/time/number-or.ts',
    find: 'Number.isNaN(value)',
    replace: 'given === undefined',
    breaks: 'A log is compacted also if a value of its policy is not a number.',
    killedBy: [
      {
        file: 'packages/runtime/test/snapshot/snapshots.test.ts',
        name: 'uses the default for what is not a number',
      },
    ],
  },
  {
    id: 'runtime-restarts-transfer-begun-after-close',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'this.#checkOpen()\n    const passedMs',
    replace: 'const passedMs',
    breaks: 'A close ends all calls and leaves no timer.',
    killedBy: [
      {
        file: 'packages/runtime/test/host/late-ends.test.ts',
        name: 'closes while its target is asked',
      },
    ],
  },
  {
    id: 'runtime-restarts-query-after-a-failure',
    file: 'packages/runtime/src/replica/replica.ts',
    find: '      if (this.failure !== undefined) throw this.failure\n',
    replace: '',
    breaks: 'A query is answered by a state machine that has thrown in the middle of a command.',
    killedBy: [
      {
        file: 'packages/runtime/test/host/late-ends.test.ts',
        name: 'a state machine that has thrown since',
      },
    ],
  },
  {
    id: 'runtime-restarts-timeout-without-a-number',
    file: 'packages/runtime/src/time/number-or.ts',
    find: 'Number.isNaN(value)',
    replace: 'given === undefined',
    breaks: 'A proposal with a timeout of NaN never expires.',
    killedBy: [
      {
        file: 'packages/runtime/test/api/wrong-types.test.ts',
        name: 'a timeout that is not a number',
      },
    ],
  },
  {
    id: 'runtime-restarts-query-outlives-its-replica',
    file: 'packages/runtime/src/replica/replica.ts',
    find: '      if (!driver.running) this.#checkOpen()\n',
    replace: '',
    breaks:
      'An asynchronous query is answered from a state that was deleted after its replica was dropped.',
    killedBy: [
      {
        file: 'packages/runtime/test/host/late-ends.test.ts',
        name: 'a pending query gives no answer',
      },
    ],
  },
  {
    id: 'runtime-restarts-asynchronous-apply-keeps-its-turn',
    file: 'packages/runtime/src/lanes/apply-lane.ts',
    find: 'this.#pump(true)',
    replace: 'this.#pump()',
    breaks: 'A state machine that resolves in microtasks applies its whole backlog in one turn.',
    killedBy: [
      { file: 'packages/runtime/test/replica/fairness.test.ts', name: 'resolves in microtasks' },
    ],
  },
  {
    id: 'runtime-restarts-timeout-as-text',
    file: 'packages/runtime/src/time/number-or.ts',
    find: 'fallback : value',
    replace: 'fallback : (given as number)',
    breaks: 'A timeout that is given as text is appended to the digits of the time.',
    killedBy: [
      {
        file: 'packages/runtime/test/api/wrong-types.test.ts',
        name: 'a timeout that is given as text',
      },
    ],
  },
  {
    id: 'runtime-restarts-read-mode-not-copied',
    file: 'packages/runtime/src/replica/barriers.ts',
    find: '{ maxStalenessMs: mode.maxStalenessMs }',
    replace: 'mode',
    breaks: 'A read is older than its bound if a caller changes the mode in the same turn.',
    killedBy: [{ file: 'packages/runtime/test/replica/barriers.test.ts', name: 'reuses the mode' }],
  },
  {
    id: 'runtime-restarts-read-mode-null',
    file: 'packages/runtime/src/replica/replica.ts',
    find: ' && mode !== null',
    replace: '',
    breaks: 'A closed host has no timer of a read.',
    killedBy: [{ file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'the mode null' }],
  },
  {
    id: 'runtime-restarts-empty-number-is-zero',
    file: 'packages/runtime/src/time/number-or.ts',
    find: 'Number(given || NaN)',
    replace: 'Number(given)',
    breaks: 'A timeout of `null` or an empty text stands for the default.',
    killedBy: [
      {
        file: 'packages/runtime/test/api/wrong-types.test.ts',
        name: 'a timeout that is not a number',
      },
    ],
  },
  {
    id: 'runtime-restarts-signal-null-stops-close',
    file: 'packages/runtime/src/host/create-host.ts',
    find: '!signal || signal.aborted',
    replace: 'signal === undefined || signal.aborted',
    breaks: 'A host that is closed with `signal: null` releases everything.',
    killedBy: [
      { file: 'packages/runtime/test/api/wrong-types.test.ts', name: 'a host closes with' },
    ],
  },
  {
    id: 'runtime-restarts-rejoined-before-stored',
    file: 'packages/runtime/src/host/create-host.ts',
    find: 'await replica.firstWrites()',
    replace: 'await Promise.resolve()',
    breaks: 'A host that has started with `rejoin` does not vote after a crash.',
    killedBy: [
      { file: 'tests/integration/test/membership/rejoin-crash.test.ts', name: 'loses power' },
    ],
  },
  {
    id: 'runtime-restarts-rejoin-waits-for-room',
    file: 'packages/runtime/src/replica/core-driver.ts',
    find: 'durable({}, false)',
    replace: 'durable({}, true)',
    breaks: 'On a host that rejoins, `createReplica` does not hang on a full disk.',
    killedBy: [
      { file: 'tests/integration/test/membership/rejoin-crash.test.ts', name: 'NO_SPACE' },
    ],
  },
  {
    id: 'runtime-restarts-failed-flush-skipped',
    file: 'packages/runtime/src/lanes/apply-lane.ts',
    find: '      async () => {\n        const flushed = flushRestored(this.#stateMachine, snapshot)\n        if (isPromise(flushed)) await flushed\n',
    replace:
      '      async () => {\n        try {\n          await flushRestored(this.#stateMachine, snapshot)\n        } catch (error) {\n          if (this.#skipToNextInstall()) return\n          throw error\n        }\n',
    breaks: 'A replica stops if the flush after a restore fails.',
    killedBy: [
      { file: 'packages/runtime/test/replica/lanes.test.ts', name: 'flush after a restore' },
    ],
  },
  {
    id: 'runtime-restarts-chunks-without-reserve',
    file: calls,
    find: 'isBulk ? BULK_RESERVE : 0',
    replace: 'isBulk ? 0 : 0',
    breaks: 'A replica fetches a snapshot while other calls use up `pendingCallsMax`.',
    killedBy: [{ file: 'packages/runtime/test/snapshot/donors.test.ts', name: 'use up the limit' }],
  },
]
