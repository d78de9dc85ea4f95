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
 * Finds the owner of a position.
 *
 * Filling the cells costs more than the rest of a membership change, so it waits until the ring
 * has served as many look-ups as it has points. The results are the same before and after.
 */
export class OwnerCache {
  readonly #points: Points
  /** By cell: the member that owns all of it, or {@link MIXED}. */
  #cells: Uint16Array = NO_CELLS
  /** How far to shift a position right for its cell. */
  #shift = 31
  /** Look-ups left until the cells are filled; 0 once they are. */
  #lookupsLeft: number

  constructor(points: Points) {
    this.#points = points
    this.#lookupsLeft = points.count + 1
  }

  /** The number of the member that owns a position, which may be signed or not. */
  ownerAt(position: number): number {
    const owner = this.#cells[position >>> this.#shift]!
    if (owner !== MIXED) return owner
    if (this.#lookupsLeft > 0 && --this.#lookupsLeft === 0) this.#fill()
    const points = this.#points
    return points.owner[pointAt(points, position)]!
  }

  #fill(): void {
    const { count, position, owner, shift } = this.#points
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
    this.#cells = cells
    this.#shift = 32 - bits
  }
}
