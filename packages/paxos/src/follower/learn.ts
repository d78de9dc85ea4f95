// The learner: a decided entry is the same in every ballot and configuration, so any replica may
// supply it. Replicas catch up this way when they join, miss a configuration or cannot reach the
// leader.
import type { Entry, LogIndex } from '@quorate/core'
import { assert } from '@quorate/core'
import { activateConfig } from '../activate.ts'
import { finishRelearning } from '../extensions/lost-state/damaged-log.ts'
import { append, follows, truncateLog } from '../state/log.ts'
import type { PaxosState } from '../state/state.ts'

/**
 * Adds decided entries to the log, and truncates the log only at a conflict.
 *
 * Example: c holds [x y z] from 1a. If c learns that [x y] is decided, z stays: a may have counted
 * c's acceptance of z. If c learns that [x w] is decided, c removes y and z. Neither was chosen,
 * because z can be chosen only together with the entries before it.
 */
export function learn(r: PaxosState, entries: readonly Entry[]): void {
  const fresh = entries.filter((entry) => entry.index > r.decided)
  const last = fresh[fresh.length - 1]
  if (last === undefined || fresh[0]?.index !== r.decided + 1) return
  let at = 0
  while (at < fresh.length && r.log.matches((fresh[at] as Entry).index, (fresh[at] as Entry).epoch))
    at++
  const rest = fresh.slice(at)
  const contrary = rest[0]
  if (contrary !== undefined) {
    // No entry of a lower ballot is decided after one of a higher ballot.
    if (!follows(r, rest)) return
    if (contrary.index <= r.log.lastIndex) {
      r.mark('paxos/learn/contrary')
      truncateLog(r, contrary.index)
    }
    append(r, rest)
  }
  advanceDecided(r, last.index)
}

/** Advances the decided index of an acceptor or learner. */
export function advanceDecided(r: PaxosState, index: LogIndex): void {
  if (index <= r.decided) return
  assert(index <= r.log.lastIndex, 'only what the log holds is decided')
  const before = r.config
  r.decided = index
  if (r.configs.at(index).membership.version !== before) activateConfig(r)
  if (r.relearn !== undefined) finishRelearning(r, before) // Lost state: not in plain Paxos.
}
