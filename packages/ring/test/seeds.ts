// How many cases a property tries. RING_SEED replays a failure, and RING_RUNS multiplies the number of cases.
import fc from 'fast-check'

const given = process.env['RING_SEED']
const scale = Number(process.env['RING_RUNS'] ?? '1')

/** Options for a property that tries `runs` cases. */
export function cases(runs: number): fc.Parameters<unknown> {
  return {
    numRuns: Math.ceil(runs * scale),
    ...(given === undefined ? {} : { seed: Number(given) }),
  }
}

/** Member ids, distinct. */
export const ids = (max: number): fc.Arbitrary<string[]> =>
  fc.uniqueArray(fc.stringMatching(/^[a-z0-9:.-]{1,12}$/), { minLength: 1, maxLength: max })
