// How many seeds and variants a test runs in each tier of checks.

/** `npm test` and CI run a twentieth of a sweep's seeds; the soak run and a file that is named run all. */
export function sampled(seeds: number): number {
  return process.env.SIM_SAMPLE === '1' ? Math.ceil(seeds / 20) : seeds
}

/** CI runs the first `count` variants of a slow test; the soak run and a file that is named run all. */
export function sampledCases<T>(cases: readonly T[], count = 1): readonly T[] {
  return process.env.SIM_SAMPLE === '1' ? cases.slice(0, count) : cases
}
