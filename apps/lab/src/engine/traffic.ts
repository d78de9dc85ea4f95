// Knows what hosts are saying to each other: which messages of which group are in a frame under way.
// The algorithm is wrapped for this, as a tracer would be; it behaves as it does without.
import type {
  Codec,
  ConsensusCore,
  ConsensusFactory,
  Envelope,
  GroupId,
  LogFields,
  NodeId,
} from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { shardOfGroup } from './happenings.ts'
import { describeFields } from './message-text.ts'
import type { ReplicaReport } from './replica-probe.ts'
import { ReplicaProbe } from './replica-probe.ts'
import type { Algorithm } from './settings.ts'

/** What a message is for, in both algorithms. */
export type Purpose = 'election' | 'replication' | 'heartbeat' | 'other'

/** One message of a group. */
export interface Said {
  readonly group: GroupId
  /** Its name in the code of the algorithm, such as `append`. */
  readonly type: string
  readonly purpose: Purpose
  /** Its main fields as text; empty unless the group is a shard. */
  readonly fields: string
}

/** A frame between two hosts. */
export interface Flight {
  /** Its number in the run. Only simulated frames have one, and can be dropped. */
  readonly id?: number
  readonly from: NodeId
  readonly to: NodeId
  readonly sentMs: number
  /** `undefined` where it is lost on the way. */
  readonly arrivesMs: number | undefined
  /** Empty where it holds no messages of groups: a call from host to host. */
  readonly messages: readonly Said[]
}

/** An event of an algorithm on one host. */
export type OnEvent = (host: NodeId, group: GroupId, name: string, fields: LogFields) => void

const PURPOSES: Readonly<Record<string, Purpose>> = {
  vote: 'election',
  voteReply: 'election',
  prepare: 'election',
  promise: 'election',
  nack: 'election',
  refuse: 'election',
  ask: 'election',
  answer: 'election',
  append: 'replication',
  appendReply: 'replication',
  commit: 'replication',
  accept: 'replication',
  accepted: 'replication',
  decide: 'replication',
  heartbeat: 'heartbeat',
  heartbeatReply: 'heartbeat',
}

const ORDER: readonly Purpose[] = ['election', 'replication', 'other', 'heartbeat']

/** The purpose of the most significant message in a frame. */
export function purposeOf({ messages }: Flight): Purpose {
  return ORDER.find((purpose) => messages.some((said) => said.purpose === purpose)) ?? 'other'
}

/** Follows the messages of a run. */
export class Traffic {
  readonly #onEvent: OnEvent
  /** Where copies of a message go that were handed out and not yet written into a frame, in order. */
  readonly #addressed = new WeakMap<object, { readonly group: GroupId; readonly to: NodeId }[]>()
  /** What has been written into the next frame of each pair of hosts. */
  readonly #loading = new Map<string, Said[]>()
  /** The latest replica of each host and shard. */
  readonly #probes = new Map<string, ReplicaProbe>()

  constructor(onEvent: OnEvent) {
    this.#onEvent = onEvent
  }

  /** The same algorithm on one host, followed. */
  follow({ id: host, clock }: Host, consensus: ConsensusFactory): ConsensusFactory {
    const { name, wireVersion, format, codec, electionTimeoutMs } = consensus
    return {
      name,
      wireVersion,
      format,
      electionTimeoutMs,
      codec: this.#codec(host, codec),
      create: (init) => {
        const { group, tracer } = init
        const event = (what: string, fields: LogFields): void => {
          tracer.event(what, fields)
          this.#onEvent(host, group, what, fields)
        }
        const mark = (what: string): void => tracer.mark(what)
        const core = consensus.create({ ...init, tracer: { enabled: true, event, mark } })
        if (shardOfGroup(group) === undefined) return this.#core(core, group, host)
        const probe = new ReplicaProbe(name as Algorithm, core, init, clock)
        this.#probes.set(`${host}/${group}`, probe)
        return this.#core(core, group, host, probe)
      },
    }
  }

  /** The latest replica of a shard on a host, even if it has stopped. */
  report(host: NodeId, group: GroupId): ReplicaReport | undefined {
    return this.#probes.get(`${host}/${group}`)?.report()
  }

  /** The messages of the frame that is leaving now. */
  take(from: NodeId, to: NodeId): readonly Said[] {
    const link = `${from}>${to}`
    const messages = this.#loading.get(link) ?? []
    this.#loading.delete(link)
    return messages
  }

  #core(core: ConsensusCore, group: GroupId, host: NodeId, probe?: ReplicaProbe): ConsensusCore {
    const onEvent = this.#onEvent
    const note = ({ to, message }: Envelope): void => {
      const copies = this.#addressed.get(message as object)
      if (copies === undefined) this.#addressed.set(message as object, [{ group, to }])
      else copies.push({ group, to })
    }
    return {
      id: core.id,
      get wakeAt() {
        return core.wakeAt
      },
      step(input, now) {
        const effects = core.step(input, now)
        probe?.stepped(input, effects, now)
        for (const envelope of effects.send) note(envelope)
        for (const envelope of effects.sendAfterPersist) note(envelope)
        const { role, membership } = effects.statusChanged ? core.status() : {}
        if (role === 'leader' && membership !== undefined) {
          const { version, voters } = membership
          onEvent(host, group, 'voters', { version, voters: voters.join() })
        }
        return effects
      },
      avoidLeading: (avoid) => core.avoidLeading?.(avoid),
      status: () => core.status(),
      appliedPosition: () => core.appliedPosition(),
    }
  }

  #codec(from: NodeId, codec: Codec<unknown>): Codec<unknown> {
    return {
      read: (bytes) => codec.read(bytes),
      write: (writer, message) => {
        codec.write(writer, message)
        const copy = this.#addressed.get(message as object)?.shift()
        if (copy === undefined) return
        const { type } = message as { readonly type: string }
        const link = `${from}>${copy.to}`
        const fields =
          shardOfGroup(copy.group) === undefined ? '' : describeFields(message as object)
        const said = { group: copy.group, type, fields, purpose: PURPOSES[type] ?? 'other' }
        const loading = this.#loading.get(link)
        if (loading === undefined) this.#loading.set(link, [said])
        else loading.push(said)
      },
    }
  }
}
