// Which directions of the links between hosts are cut.
import type { NodeId } from '@quorate/core'

/** A link that is cut. If both directions are, the smaller name is `from`. */
export interface Cut {
  readonly from: NodeId
  readonly to: NodeId
  readonly isOneWay: boolean
}

/** The links of a cluster. */
export class Links {
  readonly #cut = new Map<string, Omit<Cut, 'isOneWay'>>()

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cut.has(`${from}>${to}`)
  }

  /** Cuts or heals one direction; returns whether that changed it. */
  set(from: NodeId, to: NodeId, cut: boolean): boolean {
    if (this.isCut(from, to) === cut) return false
    if (cut) this.#cut.set(`${from}>${to}`, { from, to })
    else this.#cut.delete(`${from}>${to}`)
    return true
  }

  cuts(): readonly Cut[] {
    return [...this.#cut.values()]
      .map(({ from, to }) => ({ from, to, isOneWay: !this.isCut(to, from) }))
      .filter(({ from, to, isOneWay }) => isOneWay || from < to)
  }
}
