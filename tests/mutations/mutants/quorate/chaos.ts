// Bugs that would let a chaos run pass without proving anything.
import type { Mutant } from '../../src/mutant.ts'

const src = 'packages/quorate/src/dev/chaos'
const tests = 'packages/quorate/test/dev/chaos'

export const mutants: readonly Mutant[] = [
  {
    id: 'chaos-cut-link-delivers',
    file: `${src}/proxy.ts`,
    find: "while (delay(from, to) === Infinity) await once(changes, 'change')",
    replace: 'if (delay(from, to) === Infinity) return',
    breaks: 'A cut link goes on delivering.',
    killedBy: [`${tests}/faults.test.ts`],
  },
  {
    id: 'chaos-nothing-checked-holds',
    file: `${src}/checks.ts`,
    find: "checked > 0 ? 'holds'",
    replace: "checked >= 0 ? 'holds'",
    breaks: 'A run without an answered call reports that all guarantees hold.',
    killedBy: [`${tests}/checks.test.ts`],
  },
  {
    id: 'chaos-every-error-unknown',
    file: `${src}/workload.ts`,
    find: "? 'unknown' : 'failed'",
    replace: "? 'unknown' : 'unknown'",
    breaks: 'A write that was applied after TIMEOUT is not reported.',
    killedBy: [`${tests}/checks.test.ts`],
  },
  {
    id: 'chaos-proxy-bypassed',
    file: 'packages/quorate/src/dev/chaos/hosts.ts',
    find: "      'peer-proxy': this.#proxy,\n",
    replace: '',
    breaks: 'The faults of links reach the hosts.',
    killedBy: ['packages/quorate/test/dev/chaos/hosts.test.ts'],
  },
]
