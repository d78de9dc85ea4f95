// Bugs of long queues of locks, of leases after failed renewals, and of Redis commands that share a transaction.
import type { Mutant } from '../src/mutant.ts'

const contender = 'packages/kv/src/locks/contender.ts'
const lease = 'packages/kv/src/locks/lease.ts'
const queue = 'packages/kv/test/locks/queue.test.ts'
const leases = 'packages/kv/test/locks/lease.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'jobs-waiters-read-whole-queue',
    file: contender,
    find: 'Math.ceil(keysRead / KEYS_PER_POLL)',
    replace: 'Math.min(1, keysRead / KEYS_PER_POLL)',
    breaks: 'The load of waiting callers grows with their number, and not with its square.',
    killedBy: [{ file: queue, name: 'is not read again and again' }],
  },
  {
    id: 'jobs-waiter-stays-without-place',
    file: contender,
    find: '[stop, place.signal]',
    replace: '[stop]',
    breaks: 'A caller whose place has expired joins the queue again at once.',
    killedBy: [{ file: queue, name: 'is joined again at once' }],
  },
  {
    id: 'jobs-lease-misses-renewal-after-put',
    file: lease,
    find: 'before.version === undefined ? undefined : Math.max(before.version, putAt)',
    replace: 'putAt',
    breaks: 'No key of a lease expires unless its signal was aborted.',
    killedBy: [{ file: leases, name: 'is put again while a renewal' }],
  },
  {
    id: 'jobs-lease-adopts-same-value',
    file: lease,
    find: 'if (isUncertain(error)) for',
    replace: 'for',
    breaks: 'A lease does not remove a key that another owner has written with the same value.',
    killedBy: [{ file: leases, name: 'another owner of the same value' }],
  },
  {
    id: 'jobs-refused-key-fails-slot',
    file: 'packages/resp/src/store/lanes.ts',
    find: "if (isQuorateError(error, 'INVALID_ARGUMENT')) return true",
    replace: '',
    breaks: 'A Redis command does not fail because of the key of another one.',
    killedBy: [{ file: 'packages/resp/test/server.test.ts', name: 'a key that the store refuses' }],
  },
]
