// Refuses to add a host to a group of one or two initial members while one of them may bootstrap (ADR 119).
import { QuorateError, decodeUtf8, encodeUtf8, membersOf } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import {
  groupSubject,
  growthRefusal,
  isOneOfFew,
  silentMemberRefusal,
} from '../bootstrap/growth.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { lacksService } from '../rpc/calls.ts'
import { isTransient } from '../time/retry.ts'
import type { ReportsContext } from './group-reports.ts'

const SERVICE = 'quorate-growth'

export class GroupGrowth {
  readonly #context: ReportsContext
  /** The initial members in the options of each replica. */
  readonly #initial = new WeakMap<HostedReplica, readonly NodeId[]>()

  constructor(context: ReportsContext) {
    this.#context = context
    context.calls.serve(SERVICE, (request) => {
      const group = decodeUtf8(request)
      const replica = context.replicas.get(group)
      if (replica !== undefined) return encodeUtf8(JSON.stringify(this.#foundersOf(replica)))
      throw new QuorateError('UNAVAILABLE', `group "${group}" is not open`)
    })
  }

  /** @param initial - empty if the replica only joins */
  add(replica: HostedReplica, initial: readonly NodeId[]): void {
    this.#initial.set(replica, initial)
    // A host without initial members cannot tell how many there were.
    if (initial.length < 3)
      replica.checkGrowth = (target, options) => this.#check(replica, target, options)
  }

  /** The hosts with which this host would create the group on empty disks, if they are too few. */
  #foundersOf(replica: HostedReplica): readonly NodeId[] | null {
    const initial = this.#initial.get(replica) ?? []
    const mayBootstrap = this.#context.options.bootstrap !== false
    return mayBootstrap && isOneOfFew(replica.id, initial) ? initial : null
  }

  /** Returns a promise only if it must ask the other member. */
  #check(
    replica: HostedReplica,
    target: readonly NodeId[],
    options: CallOptions,
  ): Promise<void> | undefined {
    const members = membersOf(replica.consensus().membership)
    const added = target.filter((id) => !members.includes(id))
    const subject = groupSubject(replica.group)
    const check = (member: NodeId, founders: readonly NodeId[] | null): void => {
      const later = added.find((id) => founders?.includes(id) === false)
      if (later !== undefined) throw growthRefusal(subject, member, later)
    }
    check(replica.id, this.#foundersOf(replica))
    const other = members.find((id) => id !== replica.id)
    const initial = this.#initial.get(replica) ?? []
    const [later] = added.filter((id) => !initial.includes(id))
    if (later === undefined || other === undefined || members.length > 2) return undefined
    if (initial.length > 0 && !initial.includes(other)) return undefined
    return this.#context.calls.call(other, SERVICE, encodeUtf8(replica.group), options).then(
      (response) => check(other, JSON.parse(decodeUtf8(response)) as readonly NodeId[] | null),
      (error: unknown) => {
        // Release 0.8.0 cannot tell. After its upgrade, that host does not start without the flag.
        if (lacksService(error)) return
        throw isTransient(error) ? silentMemberRefusal(subject, other, later) : error
      },
    )
  }
}
