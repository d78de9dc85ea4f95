// Logs one line when peers, quorums or leaders are lost, and one when they are back. Brief elections and reconnections log nothing.
import type { LogFields, NodeId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import type { GroupState, QuorumCheck } from './quorum-check.ts'

/** Checks in a row that confirm a change. */
const CONFIRM_CHECKS = 4
/** The same for a peer or group that has never been up: hosts start one after the other. */
const STARTUP_CHECKS = 15
const GROUPS_SHOWN = 20
const GROUP_OUTAGES = [
  {
    state: 'lost',
    began:
      'quorum lost: these groups are unavailable until a majority of their hosts runs with its data',
    ended: 'quorum restored',
  },
  {
    state: 'leaderless',
    // One alert on "quorum lost" and "quorum restored" matches both kinds of outage.
    began:
      'no leader: these groups are unavailable although a majority of their hosts runs; look for overload, packet loss, and full or damaged disks (same effect as quorum lost)',
    ended: 'leader elected: quorum restored',
  },
] as const

/**
 * Returns a check that logs the outages that a host sees. Call it once a second, with the peers that the host should reach.
 * The check returns whether it has reached all of them, and found a leader for every group.
 */
export function outageLog(
  host: Host,
  quorums: QuorumCheck,
): (expected: readonly NodeId[]) => boolean {
  const { logger } = host
  const peers = new Outages()
  const kinds = GROUP_OUTAGES.map((kind) => ({ ...kind, outages: new Outages() }))
  return (expected) => {
    const links = peers.update(expected.map((id) => [id, host.reachable(id)]))
    for (const peer of links.lost) logger.warn({ peer }, 'peer is unreachable')
    for (const peer of links.restored) logger.warn({ peer }, 'peer is reachable again')
    const states = quorums.observe()
    for (const { outages, state, began, ended } of kinds) {
      const isUp = (seen: GroupState): boolean | undefined =>
        seen === 'led' || (seen === state ? false : undefined)
      const { lost, restored } = outages.update(states.map(([group, seen]) => [group, isUp(seen)]))
      if (lost.length > 0) logger.error({ alarm: 'quorum', ...fieldsOf(lost) }, began)
      if (restored.length > 0) logger.warn({ alarmEnded: 'quorum', ...fieldsOf(restored) }, ended)
    }
    return expected.every((id) => host.reachable(id)) && states.every(([, seen]) => seen === 'led')
  }
}

function fieldsOf(groups: readonly string[]): LogFields {
  return { count: groups.length, groups: groups.slice(0, GROUPS_SHOWN) }
}

interface Subject {
  readonly name: string
  /** As last reported. */
  isUp: boolean
  /** Further checks that must contradict `isUp` before the change is reported; negative once it is overdue. */
  checksLeft: number
}

/** Turns periodic observations into confirmed changes. An `undefined` observation supports the last report. */
class Outages {
  #subjects = new Map<string, Subject>()

  update(
    observed: readonly (readonly [name: string, isUp: boolean | undefined])[],
  ): Record<'lost' | 'restored', readonly string[]> {
    const subjects = observed.map(([name, isUp]) => {
      const subject = this.#subjects.get(name) ?? { name, isUp: true, checksLeft: STARTUP_CHECKS }
      subject.checksLeft = isUp === !subject.isUp ? subject.checksLeft - 1 : CONFIRM_CHECKS
      return subject
    })
    this.#subjects = new Map(subjects.map((subject) => [subject.name, subject]))
    const changing = subjects.filter(({ checksLeft }) => checksLeft < CONFIRM_CHECKS)
    const confirmed = changing.filter(({ checksLeft }) => checksLeft <= 0)
    // Groups elect their leaders at different times: wait a little, so that one event is one line.
    const isOverdue = confirmed.some(({ checksLeft }) => checksLeft <= -CONFIRM_CHECKS)
    const reported = confirmed.length === changing.length || isOverdue ? confirmed : []
    for (const subject of reported) {
      subject.isUp = !subject.isUp
      subject.checksLeft = CONFIRM_CHECKS
    }
    return {
      lost: reported.filter(({ isUp }) => !isUp).map(({ name }) => name),
      restored: reported.filter(({ isUp }) => isUp).map(({ name }) => name),
    }
  }
}
