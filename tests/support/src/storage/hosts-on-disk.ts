// Chooses the hosts of a seeded schedule that keep their records on disk.

/** A prime, so that the choice is independent of what a schedule derives from `seed % 2`, `seed % 3` or `seed % 4`. */
const PERIOD = 17

/** Consecutive seeds give every subset of a, b, c and d, so most schedules mix hosts of both kinds. */
export function hostsOnDisk(seed: number): readonly string[] {
  return ['a', 'b', 'c', 'd'].filter((_, at) => (((seed * 11) % PERIOD) >> at) % 2 === 1)
}
