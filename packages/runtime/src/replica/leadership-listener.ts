// The event `leadership` reaches a provisional leader's listeners only when that state ends (ADR 110). Code that
// serves requests or works through the log need not wait, and says so by marking its listener. Unlike a second event
// or method, a mark passes through wrappers of `Replica`, and other implementations ignore it.
import type { ReplicaEvents } from '@quorate/core'

const MARK = Symbol.for('quorate.includingProvisional')

export type LeadershipListener = (event: ReplicaEvents['leadership']) => void

/** A listener for `leadership` that learns of its replica's election at once, and not again when it stops being provisional. */
export function includingProvisional(listener: LeadershipListener): LeadershipListener {
  const marked: LeadershipListener = (event) => listener(event)
  return Object.assign(marked, { [MARK]: true })
}

export function includesProvisional(listener: object): boolean {
  return MARK in listener
}
