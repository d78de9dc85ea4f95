// Bugs of locks: two holders, tokens that say nothing, and those who wait in the wrong order.
import type { Mutant } from '../src/mutant.ts'

const kept = 'packages/kv/src/locks/kept-key.ts'
const semaphores = 'packages/kv/test/locks/semaphore.test.ts'
const leases = 'packages/kv/test/locks/lease.test.ts'
const lease = 'packages/kv/src/locks/lease.ts'
const contender = 'packages/kv/src/locks/contender.ts'
const unit = 'packages/kv/test/locks/kept-key.test.ts'
const lifetimes = 'packages/kv/test/locks/lifetimes.test.ts'
const locks = 'packages/kv/test/locks/locks.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-locks-time-from-answer',
    file: kept,
    find: 'this.#sent = sent',
    replace: 'this.#sent = momentOf(clock)',
    breaks: 'A holder knows that its lock has ended before another can acquire it.',
    killedBy: [{ file: unit, name: 'ends for its owner before' }],
  },
  {
    id: 'kv-locks-waiters-read-whole-queue',
    file: contender,
    find: 'Math.ceil(keysRead / KEYS_PER_POLL)',
    replace: 'Math.min(1, keysRead / KEYS_PER_POLL)',
    breaks: 'The load of waiting callers grows with their number, and not with its square.',
    killedBy: [
      { file: 'packages/kv/test/locks/queue.test.ts', name: 'is not read again and again' },
    ],
  },
  {
    id: 'kv-locks-waiter-stays-without-place',
    file: contender,
    find: '[stop, place.signal]',
    replace: '[stop]',
    breaks: 'A caller whose place has expired joins the queue again at once.',
    killedBy: [{ file: 'packages/kv/test/locks/queue.test.ts', name: 'is joined again at once' }],
  },
  {
    id: 'kv-locks-lease-misses-renewal-after-put',
    file: lease,
    find: 'before?.isUncertain ?? false',
    replace: 'false',
    breaks: 'No key of a lease expires unless its signal was aborted.',
    killedBy: [{ file: leases, name: 'is answered during a renewal' }],
  },
  {
    id: 'kv-locks-lease-takes-late-renewal-for-foreign',
    file: lease,
    find: 'first.isUncertain || ',
    replace: '',
    breaks: 'No key of a lease expires unless its signal was aborted.',
    killedBy: [{ file: leases, name: 'commands later' }],
  },
  {
    id: 'kv-locks-lease-adopts-same-value',
    file: lease,
    find: 'if (isUncertain(error)) for',
    replace: 'for',
    breaks: 'A lease does not remove a key that another owner has written with the same value.',
    killedBy: [{ file: leases, name: 'another owner of the same value' }],
  },
  {
    id: 'kv-locks-standing-still',
    file: kept,
    find: 'this.#check()\n    return this.#lost.signal',
    replace: 'return this.#lost.signal',
    breaks: 'A process that stood still sees at once that its lock was lost.',
    killedBy: [{ file: unit, name: 'after the process stood still' }],
  },
  {
    id: 'kv-locks-suspended',
    file: 'packages/kv/src/locks/lifetime.ts',
    find: 'now.monotonicMs - sent.monotonicMs, now.wallMs - sent.wallMs',
    replace: 'now.monotonicMs - sent.monotonicMs',
    breaks: 'A holder whose machine was suspended sees at once that its lock was lost.',
    killedBy: [{ file: unit, name: 'after the machine was suspended' }],
  },
  {
    id: 'kv-locks-old-token',
    file: kept,
    find: 'this.#version = this.fence = 0',
    replace: 'this.#version = 0',
    breaks: 'A token is greater than that of every earlier holder.',
    killedBy: [{ file: unit, name: 'with a token of its own' }],
  },
  {
    id: 'kv-locks-answer-lost',
    file: kept,
    find: 'if (result.current === undefined || found?.owner !== owner) return false',
    replace: 'if (result.current === undefined || found?.owner !== key) return false',
    breaks: 'A holder keeps its lock where only the answer to a renewal was lost.',
    killedBy: [{ file: unit, name: 'answers were lost' }],
  },
  {
    id: 'kv-locks-release-of-another',
    file: kept,
    find: 'if (result.swapped || current?.owner !== owner) return',
    replace: 'if (result.swapped || current === undefined || owner === key) return',
    breaks: 'No client releases a lock that another has.',
    killedBy: [{ file: locks, name: 'releases only what is its own' }],
  },
  {
    id: 'kv-locks-overtaken',
    file: contender,
    find: 'place?.fence ?? Number.POSITIVE_INFINITY',
    replace: 'place?.fence ?? 0',
    breaks: 'Those who wait get the lock in the order in which they came.',
    killedBy: [{ file: locks, name: 'lets no newcomer overtake' }],
  },
  {
    id: 'kv-locks-first-permit-alone',
    file: contender,
    find: '!taken.has(key)).slice(before)',
    replace: '!taken.has(key) && key === this.#key).slice(before)',
    breaks: 'A semaphore has as many holders as permits.',
    killedBy: [{ file: semaphores, name: 'as many holders as permits' }],
  },
  {
    id: 'kv-locks-permits-in-other-slots',
    file: 'packages/kv/src/locks/holders.ts',
    find: 'if (router.shardOf(encodeUtf8(key)) === shard) break',
    replace: 'if (attempt > 0) break',
    breaks: 'One look shows all holders of a semaphore, with any partitioner.',
    killedBy: [{ file: semaphores, name: 'hash slots without tags' }],
  },
  {
    id: 'kv-locks-job-twice',
    file: 'packages/kv/src/locks/locks.ts',
    find: 'if (await hasEnded(this, job, signal)) return\n',
    replace: '',
    breaks: 'A job that has ended is not run by those that have waited for it.',
    killedBy: [{ file: semaphores, name: 'one of many callers' }],
  },
  {
    id: 'kv-locks-lease-takes-foreign-keys',
    file: lease,
    find: '({ key, version }) => ({ key, version })',
    replace: "({ key }) => ({ key, version: 0, relation: '!=' as const })",
    breaks: 'A lease neither renews nor removes a key that another caller has written since.',
    killedBy: [{ file: leases, name: 'no others are touched' }],
  },
  {
    id: 'kv-locks-lease-takes-late-answer',
    file: lease,
    find: '(this.#keys.get(raw)?.putAt ?? 0) < version',
    replace: 'version > 0',
    breaks: 'A lease keeps a key that was put twice at a time, whichever answer comes last.',
    killedBy: [{ file: leases, name: 'answered in another order' }],
  },
  {
    id: 'kv-locks-lease-late-answer-counts',
    file: lease,
    find: 'this.#oldest = earlier(this.#oldest, leased.sent)',
    replace: '',
    breaks: 'A lease has ended before a key expires whose put was answered late.',
    killedBy: [{ file: leases, name: 'however late the answer' }],
  },
  {
    id: 'kv-locks-lease-forgets-a-shard',
    file: lease,
    find: 'for (const { sent } of this.#keys.values()) this.#oldest = earlier(this.#oldest, sent)',
    replace: 'for (const { sent } of this.#keys.values()) this.#oldest = sent',
    breaks: 'A lease has ended before the first of its keys expires.',
    killedBy: [{ file: leases, name: 'ends before a key expires' }],
  },
  {
    id: 'kv-locks-end-unrecorded',
    file: 'packages/kv/src/locks/periods.ts',
    find: 'if (lock.signal.aborted || !mayPass(error)) throw error',
    replace: 'if (lock.signal.aborted || mayPass(error)) throw error',
    breaks: 'A job that has ended is not run again because a leader was missing at that moment.',
    killedBy: [{ file: semaphores, name: 'is not run again where the record of its end fails' }],
  },
  {
    id: 'kv-locks-error-after-suspension-ends-candidacy',
    file: 'packages/kv/src/locks/locks.ts',
    find: 'if (!leadership.signal.aborted) throw error',
    replace: 'if (!stop.signal.aborted) throw error',
    breaks: 'A leader that has lost its leadership during a suspension is a candidate again.',
    killedBy: [{ file: lifetimes, name: 'fails after a suspension' }],
  },
]
