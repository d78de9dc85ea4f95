// A cache in front of the search among the points. It divides the circle into equal cells, and
// holds the owner of each cell that has only one.
import { pointAt } from './points.ts'
import type { Points } from './points.ts'

// Marks a cell with more than one owner; no member has this number.
const MIXED = 0xffff
const NO_CELLS = Uint16Array.of(MIXED, MIXED)

// With this many cells for each point, five of six look-ups need no search.
const CELLS_PER_POINT_BITS = 2
const CELL_BITS_MAX = 18

/**
 * The cells of one ring.
 *
 * Filling them costs more than the rest of a membership change, so it waits until the ring has
 * served as many look-ups as it has points. The owners are the same before and after.
 */
export interface OwnerCache {
  readonly points: Points
  /** By cell: the member that owns all of it, or {@link MIXED}. */
  cells: Uint16Array
  /** How far to shift a position right for its cell. */
  shift: number
  /** Look-ups left until the cells are filled. */
  lookupsLeft: number
}

/** An empty cache, in which every look-up searches. */
export function ownerCache(points: Points): OwnerCache {
  return { points, cells: NO_CELLS, shift: 31, lookupsLeft: points.count }
}

/** The number of the member that owns a position, which may be signed or not. */
export function ownerAt(cache: OwnerCache, position: number): number {
  const owner = cache.cells[position >>> cache.shift]!
  return owner === MIXED ? search(cache, position) : owner
}

// Apart from `ownerAt`, which has to stay small enough for V8 to inline it together with the hash.
function search(cache: OwnerCache, position: number): number {
  if (cache.cells === NO_CELLS && cache.lookupsLeft-- === 0) fill(cache)
  const { points } = cache
  return points.owner[pointAt(points, position)]!
}

function fill(cache: OwnerCache): void {
  const { count, position, owner, shift } = cache.points
  const bits = Math.min(CELL_BITS_MAX, 32 - shift + CELLS_PER_POINT_BITS)
  const cells = new Uint16Array(1 << bits)
  const width = 2 ** (32 - bits)
  let at = 0
  for (let i = 0; i < cells.length; i++) {
    const last = (i + 1) * width - 1
    const first = owner[at]!
    let mixed = false
    // The point at or after the end of the cell owns its last position.
    while (at < count && position[at]! < last) mixed = owner[++at] !== first || mixed
    cells[i] = mixed ? MIXED : first
  }
  cache.cells = cells
  cache.shift = 32 - bits
}
