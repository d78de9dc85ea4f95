// Paxos that loses chosen messages of one group, so that an entry stays in the log of one leader.
import type { ConsensusFactory, GroupId, NodeId } from '@quorate/core'
import { paxos } from '@quorate/paxos'

/** Which messages of a group are lost. */
export interface Losses {
  /** All from and to this host. */
  host?: NodeId | undefined
  /** All with entries. */
  entries: boolean
}

/** Paxos with short timeouts; `losses` may change at any time. */
export function lossyPaxos(group: GroupId, losses: Losses): ConsensusFactory {
  const factory: ConsensusFactory = paxos({ electionTimeoutMs: 300, heartbeatIntervalMs: 100 })
  const create: ConsensusFactory['create'] = (init) => {
    const core = factory.create(init)
    if (init.group !== group) return core
    const step = core.step.bind(core)
    core.step = (input, now) => {
      if (input.type !== 'receive') return step(input, now)
      const hasEntries = (input.message as { readonly type: string }).type === 'accept'
      const isCut = input.from === losses.host || core.id === losses.host
      return step(isCut || (hasEntries && losses.entries) ? { type: 'tick' } : input, now)
    }
    return core
  }
  return { ...factory, create }
}
