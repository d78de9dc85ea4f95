// Bugs of comparisons of replicas: what differs is not found, or the wrong one is changed.
import type { Mutant } from '../../src/mutant.ts'

const comparison = 'packages/kv/src/compare/comparison.ts'
const compare = 'packages/kv/test/compare/compare.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-compare-first-digest-counts',
    file: comparison,
    find: 'if (count * 2 > voters.size) return digest',
    replace: 'if (count * 2 > 0 * voters.size) return digest',
    breaks: 'A replica is changed only where most replicas agree on other data.',
    killedBy: [{ file: compare, name: 'restores none' }],
  },
  {
    id: 'kv-compare-always-restores',
    file: comparison,
    find: 'if (isRestoring && right !== undefined) {',
    replace: 'if (right !== undefined) {',
    breaks: 'Nothing is changed where only the comparison is asked for.',
    killedBy: [{ file: compare, name: 'restores a follower' }],
  },
  {
    id: 'kv-compare-leader-keeps-leading',
    file: comparison,
    find: 'host === leader && digest === right',
    replace: 'host === leader && digest !== undefined',
    breaks: 'A leader that differs is restored too, once another one leads.',
    killedBy: [{ file: compare, name: 'restores a leader' }],
  },
  {
    id: 'kv-compare-copies-the-wrong-leader',
    file: comparison,
    find: 'if (failure === undefined) return ask',
    replace: 'if (failure === undefined || host !== replica.id) return ask',
    breaks: 'A replica gets its state from a leader that has the right one.',
    killedBy: [{ file: compare, name: 'restores no follower from a leader that differs' }],
  },
  {
    id: 'kv-compare-later-state',
    file: 'packages/kv/src/machine/marks.ts',
    find: 'this.#states.set(revision, snapshot())',
    replace:
      'this.#states.set(revision, { [Symbol.iterator]: () => snapshot()[Symbol.iterator]() })',
    breaks: 'Replicas are compared at the same position, while writes go on.',
    killedBy: ['packages/kv/test/machine/marks.test.ts'],
  },
  {
    id: 'kv-compare-silent-host-takes-all-time',
    file: 'packages/kv/src/compare/comparison.ts',
    find: ' * SHARES[request.op]',
    replace: '',
    breaks: 'Replicas are compared and restored while another one is silent or lags.',
    killedBy: [
      { file: 'packages/kv/test/compare/compare-rules.test.ts', name: 'another host is silent' },
    ],
  },
  {
    id: 'kv-compare-short-attempts',
    file: 'packages/kv/src/placement/admin.ts',
    find: 'isLong: true',
    replace: 'isLong: false',
    breaks: 'A comparison can use all of its time.',
    killedBy: [{ file: 'packages/kv/test/compare/compare-large.test.ts', name: 'all of its time' }],
  },
  {
    id: 'kv-compare-long-wait-for-mark',
    file: 'packages/kv/src/compare/comparison.ts',
    find: 'Math.min(left, MARK_MAX_MS)',
    replace: 'Math.max(left, MARK_MAX_MS)',
    breaks: 'A silent host delays a comparison only briefly.',
    killedBy: [{ file: 'packages/kv/test/compare/compare-rules.test.ts', name: 'waits briefly' }],
  },
  {
    id: 'kv-compare-long-wait-for-lag',
    file: 'packages/kv/src/compare/digest.ts',
    find: 'Math.min(timeoutMs, LAG_MAX_MS)',
    replace: 'Math.max(timeoutMs, LAG_MAX_MS)',
    breaks: 'A replica that lags delays a comparison only briefly.',
    killedBy: [{ file: 'packages/kv/test/compare/compare-rules.test.ts', name: 'waits briefly' }],
  },
  {
    id: 'kv-compare-drops-marks-of-others',
    file: 'packages/kv/src/machine/marks.ts',
    find: 'if (this.#timers.length === 0) this.drop()',
    replace: 'this.drop()',
    breaks: 'Two comparisons of a shard at once both find their states.',
    killedBy: [
      {
        file: 'packages/kv/test/compare/compare.test.ts',
        name: 'two comparisons of a shard at once',
      },
    ],
  },
  {
    id: 'kv-compare-abandoned-marks-prolonged',
    file: 'packages/kv/src/machine/marks.ts',
    find: 'this.#end(this.#timers.pop())',
    replace: 'this.#end(this.#timers.shift())',
    breaks: 'States are released ten minutes after an abandoned comparison.',
    killedBy: [{ file: 'packages/kv/test/machine/marks.test.ts', name: 'an abandoned comparison' }],
  },
  {
    id: 'kv-compare-expiry-displaces-marks',
    file: 'packages/kv/src/machine/shard-machine.ts',
    find: 'if (command.epoch !== UNMARKED_EPOCH) this.marks.passed(',
    replace: 'if (command.epoch >= UNMARKED_EPOCH) this.marks.passed(',
    breaks: 'Replicas are compared while many keys expire.',
    killedBy: [{ file: 'packages/kv/test/time/expiry.test.ts', name: 'however many ticks' }],
  },
  {
    id: 'kv-compare-copies-an-unknown-leader',
    file: comparison,
    find: 'host === leader && digest === right',
    replace: 'host === leader && (digest ?? right) === right',
    breaks: 'A replica gets no state from a leader that was not compared.',
    killedBy: [{ file: compare, name: 'a leader that was not compared' }],
  },
]
