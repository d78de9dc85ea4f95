// The end of a configuration at a replica that is not in the next one: it ensures that the next one
// has begun, and serves entries on request, until its host closes it.
import type { Membership } from '@quorate/core'
import type { PaxosState } from '../state/state.ts'
import type { Answer } from '../wire/messages.ts'
import { sendAsk } from './asking.ts'
import { configurationStarted } from './become-follower.ts'
import { actLater } from './election-timer.ts'

/**
 * Waits for the first leader of a configuration without this replica. Its members may not know
 * about it yet.
 */
export function watchSuccessors(r: PaxosState, before: Membership, led: boolean): void {
  if (!before.voters.includes(r.id)) return
  r.mark('paxos/next-configuration/removed')
  r.watching = true
  const [first] = r.membership.voters
  if (led && first !== undefined) {
    r.out.send(first, { type: 'takeOver', config: r.config, ballot: r.promised })
  }
  askSuccessors(r)
}

/**
 * Asks the members of the next configuration for its leader, which also announces the configuration
 * to them.
 */
export function askSuccessors(r: PaxosState): void {
  r.askRound += 1
  r.actAt = r.now + r.options.heartbeatIntervalMs
  for (const id of r.membership.voters) sendAsk(r, id)
}

/** The next configuration has a leader: nothing is left to do here. */
export function successorAnswered(r: PaxosState, m: Answer): void {
  if (!m.led) return
  r.watching = false
  actLater(r)
  configurationStarted(r)
}
