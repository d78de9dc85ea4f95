// A replica that stops permanently, or does not open, on a running host: no input brings a sound algorithm
// there.
import type { ConsensusFactory, GroupId, NodeId } from '../../../../packages/core/src/index.ts'
import { raft } from '../../../../packages/raft/src/index.ts'

/** Raft with a defect. */
export interface Defective {
  readonly consensus: ConsensusFactory
  /** The replica meets the defect with its next step, once. */
  break(): void
  /** The replica does not open from now on. */
  shut(): void
}

/** Raft, of which one replica has a defect. */
export function defective(id: NodeId, group: GroupId): Defective {
  let isBroken = false
  let isShut = false
  const sound = raft({ electionTimeoutMs: 150, heartbeatIntervalMs: 25 })
  const consensus: ConsensusFactory = {
    ...sound,
    create(init) {
      if (isShut && init.id === id && init.group === group) throw new Error('a damaged log')
      const core = sound.create(init)
      const step = core.step.bind(core)
      core.step = (...args) => {
        if (!isBroken || init.id !== id || init.group !== group) return step(...args)
        isBroken = false
        throw new Error('a defect')
      }
      return core
    },
  }
  return {
    consensus,
    break: () => void (isBroken = true),
    shut: () => void (isShut = true),
  }
}
