// A consistent-hash ring with sample keys, and which of them the last change has moved.
import type { NodeId } from '@quorate/core'
import type { Arc, HashRingOptions } from '@quorate/ring'
import { diffKeys, hashRing } from '@quorate/ring'
import type { World } from './world.ts'
import { timeless } from './world.ts'

const KEYS = Array.from({ length: 1_000 }, (_, at) => `key-${at}`)

/** The options that change. */
export type RingChange = Partial<Pick<HashRingOptions, 'members' | 'virtualNodes'>>

/** A ring after a change. */
export interface HashingState {
  readonly arcs: readonly Arc[]
  readonly keys: readonly {
    readonly position: number
    readonly owner: NodeId
    readonly hasMoved: boolean
  }[]
  /** The number of keys of each host. */
  readonly counts: Readonly<Record<NodeId, number>>
  readonly moved: number
  /** Keys that moved between two hosts that did not change. */
  readonly needless: number
}

/** Three hosts with one token each. */
export function createHashing(): World<HashingState, RingChange> {
  let options: HashRingOptions = { members: ['a', 'b', 'c'], virtualNodes: 1 }
  let ring = hashRing(options)
  let before = ring
  const state = (): HashingState => {
    const keys = KEYS.map((key) => {
      const owner = ring.locate(key) as NodeId
      return { position: ring.position(key), owner, hasMoved: owner !== before.locate(key) }
    })
    const counts = Object.fromEntries(
      ring.members.map(({ id }) => [id, keys.filter(({ owner }) => owner === id).length]),
    )
    return { ...diffKeys(before, ring, KEYS), arcs: ring.ranges(), keys, counts }
  }
  return timeless(state, (change) => {
    options = { ...options, ...change }
    before = ring
    ring = hashRing(options)
  })
}
