// A group of scripted cores on hosts of their own, of which the first leads, over wires that a test
// can look at and cut.
import { silentLogger, type NodeId } from '@quorate/core'
import { createHost, type Host } from '@quorate/runtime'
import { listMachine, type ListMachine } from '@quorate/test-support/runtime/list-machine'
import { settlingClock, type SettlingClock } from '@quorate/test-support/time/settling-clock'
import {
  entry,
  scriptedConsensus,
  type ScriptedCore,
} from '@quorate/test-support/runtime/scripted-core'
import {
  scriptedStorage,
  type ScriptedStorage,
} from '@quorate/test-support/runtime/scripted-storage'
import { createWires, type Wires } from '@quorate/test-support/runtime/wires'
import type { HostedReplica } from '../../src/replica/hosted-replica.ts'

/** One member. */
export interface ScriptedMember {
  readonly host: Host
  readonly replica: HostedReplica
  readonly core: ScriptedCore
  readonly storage: ScriptedStorage
  readonly machine: ListMachine
  /** Makes its core say that a replica leads, and notifies its driver. */
  follow(leader: NodeId | undefined): void
  /** Makes its core lead, and commit what is proposed at once. */
  lead(): void
}

/** A group whose members do what a test says. */
export interface ScriptedGroup {
  readonly clock: SettlingClock
  readonly wires: Wires
  get(id: NodeId): ScriptedMember
}

export async function scriptedGroup(...ids: readonly NodeId[]): Promise<ScriptedGroup> {
  const clock = settlingClock()
  const wires = createWires(clock)
  const consensus = scriptedConsensus()
  const members = new Map<NodeId, ScriptedMember>()
  for (const id of ids) {
    const storage = scriptedStorage()
    const machine = listMachine()
    const host = await createHost({
      id,
      clock,
      storage,
      transport: wires.transport(id),
      logger: silentLogger,
    })
    const replica = (await host.createReplica({
      group: 'g',
      consensus,
      stateMachine: machine,
      members: { voters: ids },
      isNew: true,
    })) as HostedReplica
    const core = consensus.cores.get(id) as ScriptedCore
    const tell = (state: Partial<ScriptedCore['state']>): void => {
      core.state = { ...core.state, ...state }
      core.on('receive', () => ({ statusChanged: true }))
      replica.receive(id, 'news')
    }
    const follow = (leader: NodeId | undefined): void => {
      tell({ role: 'follower', leader })
      core.on('propose', ({ id: call }: { id: number }) => ({
        rejected: [{ id: call, code: 'NOT_LEADER', reason: `${id} does not lead`, leader }],
      }))
    }
    const lead = (): void => {
      tell({ role: 'leader', leader: id })
      let index = core.init.appliedIndex
      core.on('propose', ({ commands }: { commands: readonly Uint8Array[] }) => ({
        apply: commands.map((payload) => entry(++index, payload)),
      }))
    }
    members.set(id, { host, replica, core, storage, machine, follow, lead })
  }
  const [first] = ids
  for (const [id, member] of members) {
    if (id === first) member.lead()
    else member.follow(first)
  }
  await clock.settle()
  return { clock, wires, get: (id) => members.get(id) as ScriptedMember }
}
