// Wrong counts of requests: windows that never end, and clients that are counted by one process alone.
import type { Mutant } from '../../src/mutant.ts'

const source = 'packages/rate-limit/src/index.ts'
const test = 'packages/rate-limit/test/rate-limit.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'rate-limit-lost-counts',
    file: source,
    find: 'const totalHits = await this.#kv.increment(counter, 1, { ttlMs: this.#windowMs })',
    replace:
      "const totalHits = Number((await this.#kv.get(counter))?.text() ?? '0') + 1\n    await this.#kv.put(counter, String(totalHits), { ttlMs: this.#windowMs })",
    breaks: 'Processes that count at the same time lose no request.',
    killedBy: [{ file: test, name: 'limits the requests to all hosts together' }],
  },
  {
    id: 'rate-limit-prolonged',
    file: source,
    find: '    // It need not be newer than the hit',
    replace:
      '    await this.#kv.touch(counter, { ttlMs: this.#windowMs })\n    // It need not be newer than the hit',
    breaks: 'A window ends in time for a client that keeps trying.',
    killedBy: [{ file: test, name: 'begins with the first request and is not prolonged' }],
  },
  {
    id: 'rate-limit-endless-counter',
    file: source,
    find: 'if: [isCounted],',
    replace: 'if: [isCounted].slice(1),',
    breaks: 'A request that is taken back after its window leaves no counter without an end.',
    killedBy: [
      { file: test, name: 'that has ended is not changed by a request that is taken back' },
    ],
  },
]
