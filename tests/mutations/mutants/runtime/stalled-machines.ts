// Bugs in how a host treats a state machine that does not answer.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/runtime/src'
const tests = (name: string): Mutant['killedBy'] => [
  { file: 'tests/integration/test/recovery/stalled-state-machine.test.ts', name },
]

export const mutants: readonly Mutant[] = [
  {
    id: 'stalled-machines-leader-stays',
    file: `${src}/replica/replica.ts`,
    find: 'this.full || this.#driver.stalls.isStalled',
    replace: 'this.full',
    breaks: 'A leader whose state machine has stalled lets another voter lead.',
    killedBy: tests('another voter leads'),
  },
  {
    id: 'stalled-machines-reads-unwatched',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'this.#readsBegunAt[0]',
    replace: 'this.#readsBegunAt[-1]',
    breaks: 'A leader whose log answers no read lets another voter lead.',
    killedBy: tests('answers no read'),
  },
  {
    id: 'stalled-machines-slow-reads-discarded',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'readMs - this.#readGraceMs',
    replace: 'readMs',
    breaks: 'A voter catches up if reads of the log take long at all others.',
    killedBy: tests('reads take long'),
  },
  {
    id: 'stalled-machines-backlog-unnoticed',
    file: `${src}/lanes/apply-lane.ts`,
    find: '? item.since :',
    replace: '? this.#context.clock.now() :',
    breaks: 'A leader with a long backlog of applies lets another voter lead.',
    killedBy: tests('far behind'),
  },
  {
    id: 'stalled-machines-bursts-keep-leader',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'this.#apply.runningMs >=',
    replace: 'this.#apply.dueForMs >=',
    breaks: 'A follower that has worked off a burst takes over from a stalled leader.',
    killedBy: tests('although bursts'),
  },
  {
    id: 'stalled-machines-backlog-no-grace',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'BACKLOG_GRACE_MS = 1_000',
    replace: 'BACKLOG_GRACE_MS = 0',
    breaks: 'A follower that works off a backlog just before its leader does not take over.',
    killedBy: tests('same backlog'),
  },
  {
    id: 'stalled-machines-read-hidden',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'this.#readsBegunAt.indexOf(begunAt)',
    replace: '0',
    breaks: 'Reads that end do not hide one that does not.',
    killedBy: tests('one read never ends'),
  },
  {
    id: 'stalled-machines-slow-read-forgotten',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'Math.max(this.#readGraceMs, tookMs)',
    replace: 'tookMs',
    breaks: 'A quick read does not shorten the wait for a slow one.',
    killedBy: tests('early entries are slow'),
  },
  {
    id: 'stalled-machines-takes-over',
    file: `${src}/replica/replica.ts`,
    find: 'this.#driver.stalls.isStalled || this.#pendingRefills',
    replace: 'this.#pendingRefills',
    breaks: 'A transfer to a replica whose state machine has stalled is refused.',
    killedBy: tests('another voter leads'),
  },
  {
    id: 'stalled-machines-slow-leader-leaves',
    file: `${src}/lanes/apply-lane.ts`,
    find: '? item.since :',
    replace: '? 0 :',
    breaks: 'A leader whose state machine is always busy, but answers, stays.',
    killedBy: tests('a leader stays if its state machine is slow'),
  },
  {
    id: 'stalled-machines-leader-first',
    file: `${src}/lanes/stall-watch.ts`,
    find: 'LEADER_STALLED_MS = 15_000',
    replace: 'LEADER_STALLED_MS = 10_000',
    breaks: 'A command that takes long at all replicas causes no transfer of leadership.',
    killedBy: tests('takes long at all replicas'),
  },
  {
    id: 'stalled-machines-first-follower-takes-over',
    file: `${src}/replica/replica.ts`,
    find: ' || this.#driver.stalls.wasSlow',
    replace: '',
    breaks: 'A follower that ends a long apply before its leader does not take over at once.',
    killedBy: tests('longest at the leader'),
  },
]
