// Which faults a seed draws, and for how long. Faults of processes, links, membership, consensus and shards run on
// five tracks at the same time, so they overlap.
import type { Random } from '@quorate/core'

const TRACKS = {
  process: ['kill', 'kill-all', 'pause'],
  network: ['isolate', 'cut', 'one-way', 'slow'],
  membership: ['replace'],
  consensus: ['swap'],
  shards: ['reshard'],
} as const

/** A sequence of faults, one at a time. */
export type Track = keyof typeof TRACKS
/** A kind of fault, as `--faults` names it. */
export type FaultKind = (typeof TRACKS)[Track][number]

export const tracks = Object.keys(TRACKS) as readonly Track[]
export const faultKinds: readonly FaultKind[] = Object.values(TRACKS).flat()

/** One fault to inject. */
export interface PlannedFault {
  readonly kind: FaultKind
  /** The time since the previous fault of its track has healed. */
  readonly afterMs: number
  readonly durationMs: number
  /** Chooses its hosts. */
  readonly random: Random
}

/** Longer than the longest election timeout of a host, which is two seconds. */
const DURATION_MS_MIN = 2_500

/** The endless faults of a track: every enabled kind once before any is repeated. */
export function* schedule(
  track: Track,
  enabled: readonly FaultKind[],
  seeded: Random,
): Generator<PlannedFault> {
  const random = seeded.fork(track)
  const kinds = TRACKS[track].filter((kind) => enabled.includes(kind))
  if (kinds.length === 0) return
  for (let round = 0; ; round++) {
    for (const kind of shuffled(kinds, random)) {
      // A swap is brief. Only if swaps follow each other closely do other faults begin in the middle of one.
      const afterMs = kind === 'swap' ? random.below(1_000) : 1_000 + random.below(10_000)
      const durationMs = DURATION_MS_MIN + random.below(4_000)
      yield { kind, afterMs, durationMs, random: random.fork(`${kind} ${round}`) }
    }
  }
}

/** The items in a random order. */
export function shuffled<T>(items: Iterable<T>, random: Random): T[] {
  const order: T[] = []
  for (const item of items) order.splice(random.below(order.length + 1), 0, item)
  return order
}
