// How many seeds a sweep runs in each tier of checks.

/** `npm test` and CI run a sixth of a sweep's seeds; the soak run and a file that is named run all. */
export function sampled(seeds: number): number {
  return process.env.SIM_SAMPLE === '1' ? Math.ceil(seeds / 6) : seeds
}
