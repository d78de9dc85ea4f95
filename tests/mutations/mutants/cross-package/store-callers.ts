// Bugs in the order of commands, idempotency keys and the limits of end users.
import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'store-callers-overtaking',
    file: 'packages/runtime/src/program/batches/batch.ts',
    find: 'if (isOpen(after))',
    replace: 'if (false)',
    breaks: 'A command does not run before its predecessor.',
    killedBy: [
      { file: 'packages/runtime/test/program/call-order.test.ts', name: 'a batch refuses' },
    ],
  },
  {
    id: 'store-callers-late-in-batch',
    file: 'packages/runtime/src/program/batches/batch.ts',
    find: 'if (seq < floor) return EXPIRED',
    replace: '',
    breaks: 'An abandoned command does not run after its successor.',
    killedBy: [
      { file: 'packages/runtime/test/program/call-order.test.ts', name: 'a batch refuses' },
    ],
  },
  {
    id: 'store-callers-skipped-command-runs',
    file: 'packages/runtime/src/program/batches/batch.ts',
    find: 'if (!isOpen(skipped)) continue',
    replace: 'continue',
    breaks: 'An abandoned command does not run after its successor.',
    killedBy: [
      { file: 'packages/runtime/test/program/call-order.test.ts', name: 'closes the gaps' },
    ],
  },
  {
    id: 'store-callers-abandoned-forgotten',
    file: 'packages/runtime/src/program/calls/call-order.ts',
    find: 'this.#abandoned.set(key, joined)',
    replace: '',
    breaks: 'A new command follows one that was given up.',
    killedBy: [
      {
        file: 'packages/runtime/test/program/call-order.test.ts',
        name: 'commands to a key apply once',
      },
    ],
  },
  {
    id: 'store-callers-early-hides-unknown',
    file: 'packages/runtime/src/program/calls/request-batcher.ts',
    find: ' && result !== EARLY',
    replace: '',
    breaks: 'A command that may have run stays in its session.',
    killedBy: [
      {
        file: 'packages/runtime/test/program/call-order.test.ts',
        name: 'a command whose response was lost',
      },
    ],
  },
  {
    id: 'store-callers-gateway-drops-order',
    file: 'packages/cluster/src/store/remote/untrusted.ts',
    find: 'floor, after, skips, follows, name, key',
    replace: 'floor, name, key',
    breaks: 'Remote commands keep their order.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/callers.long.test.ts',
        name: 'commands that were made without',
      },
    ],
  },
  {
    id: 'store-callers-next-user',
    file: 'packages/cluster/src/store/remote/untrusted.ts',
    find: 'madeBy === undefined || madeBy === user',
    replace: 'true',
    breaks: 'A waiting command never runs as another user.',
    killedBy: [
      { file: 'packages/cluster/test/store/callers.long.test.ts', name: 'a waiting command' },
    ],
  },
  {
    id: 'store-callers-shared-receipt',
    file: 'packages/runtime/src/program/store/callers/receipts.ts',
    find: 'call.user ?? null',
    replace: 'null',
    breaks: 'An idempotency key belongs to its user.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/callers.long.test.ts',
        name: 'an idempotency key returns',
      },
    ],
  },
  {
    id: 'store-callers-other-arguments',
    file: 'packages/runtime/src/program/store/callers/receipts.ts',
    find: 'stored[1] !== digest',
    replace: 'false',
    breaks: 'An idempotency key is refused with other arguments.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/callers.long.test.ts',
        name: 'an idempotency key returns',
      },
    ],
  },
  {
    id: 'store-callers-receipt-in-batch',
    file: 'packages/runtime/src/program/store/callers/caller-rows.ts',
    find: 'this.#rows.set(id, row)',
    replace: '',
    breaks: 'A repeat in the same batch does not run.',
    killedBy: [
      { file: 'packages/cluster/test/store/callers.long.test.ts', name: 'an idle shard deletes' },
    ],
  },
  {
    id: 'store-callers-not-in-snapshot',
    file: 'packages/runtime/src/program/state/machine.ts',
    find: 'this.callers.save(format)',
    replace: '{}',
    breaks: 'Idempotency keys survive a restore.',
    killedBy: [
      {
        file: 'packages/cluster/test/store/callers.long.test.ts',
        name: 'idempotency keys and charges',
      },
    ],
  },
  {
    id: 'store-callers-free-receipt',
    file: 'packages/runtime/src/program/batches/command-runner.ts',
    find: 'if (extra > 0)',
    replace: 'if (false)',
    breaks: 'A stored refusal counts toward the limits.',
    killedBy: [
      { file: 'packages/cluster/test/store/callers.long.test.ts', name: 'the bytes of a user' },
    ],
  },
  {
    id: 'store-callers-no-room',
    file: 'packages/cluster/src/sets/store-quota.ts',
    find: 'END_USER_RATIO = 0.9',
    replace: 'END_USER_RATIO = 1',
    breaks: 'End users leave a part of the quota.',
    killedBy: [
      { file: 'packages/cluster/test/store/callers.long.test.ts', name: 'end users leave' },
    ],
  },
  {
    id: 'store-callers-path-shown',
    file: 'packages/runtime/src/program/calls/messages.ts',
    find: 'syscall !== undefined || ',
    replace: '',
    breaks: 'End users see no paths.',
    killedBy: [
      { file: 'packages/cluster/test/store/callers.long.test.ts', name: 'end users leave' },
    ],
  },
]
