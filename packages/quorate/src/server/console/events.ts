// Describes the difference between two observations of a cluster as events for the console.
import { someOf } from '../../membership/sets.ts'
import type { HostReport } from './host-reports.ts'
import type { ClusterEvent } from './view.ts'

const MERGE_MS = 10_000

/** A member of the cluster, as this host sees it. */
export interface Member {
  readonly id: string
  readonly state: string
  readonly reachable: boolean
}

/** An event without its time. With `shards`, the text is completed by a list of them. */
export type Change = readonly [
  level: ClusterEvent['level'],
  text: string,
  shards?: readonly number[],
]

/** Hosts that have joined, left, failed, returned or changed their state. */
export function* memberChanges(
  before: readonly Member[],
  now: readonly Member[],
): Generator<Change> {
  for (const { id } of before)
    if (!now.some((one) => one.id === id)) yield ['info', `Host ${id} left`]
  for (const { id, state, reachable } of now) {
    const was = before.find((one) => one.id === id)
    if (was === undefined) yield ['good', `Host ${id} joined`]
    if (was?.reachable === !reachable)
      yield reachable ? ['good', `Host ${id} is reachable`] : ['bad', `Host ${id} is unreachable`]
    if (was !== undefined && was.state !== state) yield ['info', `Host ${id} is ${state}`]
  }
}

/** Restarts, moves and elections on one host. */
export function* reportChanges(id: string, before: HostReport, now: HostReport): Generator<Change> {
  const hasRestarted = before.startedMs !== now.startedMs
  if (hasRestarted) yield ['info', `Host ${id} restarted`]
  else {
    yield* added(`Host ${id} now holds`, before.holds, now.holds)
    yield* added(`Host ${id} no longer holds`, now.holds, before.holds)
  }
  yield* added(`Host ${id} now leads`, hasRestarted ? [] : before.leads, now.leads)
}

function* added(
  subject: string,
  before: readonly number[],
  now: readonly number[],
): Generator<Change> {
  const known = new Set(before)
  const shards = now.filter((shard) => !known.has(shard))
  if (shards.length > 0) yield ['info', subject, shards]
}

/** Appends events. A rebalance changes one shard at a time, and becomes one event for each host. */
export class EventMerger {
  readonly #open = new Map<
    string,
    { readonly event: ClusterEvent; readonly shards: readonly number[] }
  >()

  append(
    events: readonly ClusterEvent[],
    [level, subject, more]: Change,
    atMs: number,
  ): readonly ClusterEvent[] {
    if (more === undefined) {
      this.#open.clear()
      return [...events, { atMs, level, text: subject }]
    }
    const open = this.#open.get(subject)
    const before = open && atMs - open.event.atMs < MERGE_MS ? open : undefined
    const shards = [...new Set([...(before?.shards ?? []), ...more])].toSorted((a, b) => a - b)
    const text = `${subject} shard${shards.length === 1 ? '' : 's'} ${someOf(shards.map(String))}`
    const event = { atMs, level, text }
    this.#open.set(subject, { event, shards })
    return [...events.filter((one) => one !== before?.event), event]
  }
}
