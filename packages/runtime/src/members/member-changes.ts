// Adds a member with its address to a group, or removes one, from any member's host (ADR 95).
import {
  QuorateError,
  checkId,
  decodeUtf8,
  encodeUtf8,
  isMember,
  isQuorateError,
  membersOf,
} from '@quorate/core'
import type { CallOptions, GroupId, Membership, NodeId, Replica } from '@quorate/core'
import {
  checkSignal,
  checkTimeout,
  rejectUnknownOptions,
  shownAddress,
} from '@quorate/core/internal'
import { conflictingSpans } from '../history/commit-history.ts'
import type { Span } from '../history/commit-history.ts'
import { isTransient, retry } from '../time/retry.ts'
import { ignore, timeoutOf, within } from '../time/waiting.ts'
import type { AddressBook, AddressContext, MemberReplica } from './address-book.ts'
import { algorithmRefusal, requiredAlgorithms } from './algorithms.ts'
import { checkRemoval } from './removal-check.ts'

const SERVICE = 'quorate-members'
const ADDRESS_LENGTH_MAX = 2_048
/** The share of an attempt for which a frozen member can delay an exchange of addresses. */
const EXCHANGE_SHARE = 0.5
/** The share of an attempt in which voters must respond before a removal. Above a half, attempts grow on slow links. */
const REMOVAL_CHECK_SHARE = 0.75

/** To the leader. */
interface Change {
  readonly type: 'add' | 'remove'
  readonly group: GroupId
  readonly id: NodeId
  readonly timeoutMs: number
}

/** What identifies a group apart from its name. */
interface Past {
  /** See `MemberHistory.of`. */
  readonly hosts: readonly NodeId[]
  readonly spans: readonly Span[]
}

/** To a host that is about to be added. */
interface Check {
  readonly type: 'check'
  readonly group: GroupId
  readonly members: readonly NodeId[]
  /** The version of the membership. */
  readonly version: number
  /** The group's `requiredAlgorithms`. */
  readonly algorithms?: readonly string[] | undefined
  /** Release 0.8.0 omits it. */
  readonly past?: Past
}

/** To another member, since a host cannot dial itself. */
interface Probe {
  readonly type: 'probe'
  readonly id: NodeId
  readonly address: string
}

type Request = Change | Check | Probe | { readonly type: 'membership'; readonly group: GroupId }

/** The response to `membership`. */
type MembershipReport = Membership & { readonly isJoining?: boolean | undefined }

export class MemberChanges {
  readonly #context: AddressContext
  readonly #book: AddressBook
  readonly #pastOf: (group: GroupId) => Past

  constructor(context: AddressContext, book: AddressBook, pastOf: (group: GroupId) => Past) {
    this.#pastOf = pastOf
    this.#context = context
    this.#book = book
    context.calls.serve(SERVICE, async (bytes) => {
      const response = await this.#answer(JSON.parse(decodeUtf8(bytes)) as Request)
      return encodeUtf8(JSON.stringify(response ?? null))
    })
  }

  /** The members change only after a majority has stored the address and the new host has responded. */
  async add(
    replica: MemberReplica,
    id: NodeId,
    address: string,
    options: CallOptions,
  ): Promise<void> {
    checkCall('addMember', id, options)
    checkAddress(id, address)
    const { clock, transport } = this.#context
    const deadline = clock.now() + timeoutOf(options)
    const before = this.#book.get(id)
    try {
      await retry(
        clock,
        `adding host ${id}`,
        options,
        (left) => this.#prepare(replica, id, address, left),
        replica,
      )
    } catch (error) {
      if (address === before || this.#book.get(id) !== address) throw error
      // An address that has passed the probe works, while the previous one may not.
      if (before !== undefined && transport.probePeer === undefined)
        await this.#book.set(id, before).catch(ignore)
      else if (before === undefined && !isMember(replica.consensus().membership, id))
        await this.retireAddress(replica, id)
      throw error
    }
    const timeoutMs = Math.max(1, Math.ceil(deadline - clock.now()))
    await this.#change(replica, 'add', id, { ...options, timeoutMs })
  }

  async remove(replica: MemberReplica, id: NodeId, options: CallOptions): Promise<boolean> {
    checkCall('removeMember', id, options)
    const wasMember = await this.#change(replica, 'remove', id, options)
    // The member is removed even if its address stays stored.
    await this.retireAddress(replica, id)
    return wasMember
  }

  /** The membership with the highest version on this host and on the hosts that respond. */
  async latestMembership(replica: Replica, options: CallOptions): Promise<Membership> {
    const request: Request = { type: 'membership', group: replica.group }
    const responses = await Promise.all(
      [...this.#context.peers].map((peer) => this.#ask(peer, request, options).catch(ignore)),
    )
    let latest = replica.consensus().membership
    for (const other of responses as (Membership | undefined)[])
      if (other !== undefined && other.version > latest.version) latest = other
    return latest
  }

  async #probe({ id, address }: Probe, options: CallOptions = {}): Promise<void> {
    const { clock, transport } = this.#context
    const probing = transport.probePeer?.(id, address)
    if (probing === undefined) return
    const failure = await within(clock, probing, timeoutOf(options), options).then(
      (how) => (how === 'done' ? undefined : 'no response'),
      (error: unknown) => {
        if (!isQuorateError(error, 'UNAVAILABLE')) throw error
        return error.message
      },
    )
    if (failure === undefined) return
    const message = `host ${id} is not reachable at ${shownAddress(address)}: ${failure}; correct the address, or start the host first`
    throw new QuorateError('UNAVAILABLE', message)
  }

  /** Returns a function that gives a share of the time that a call has left. */
  #budgetOf(options: CallOptions): (share?: number) => CallOptions {
    const { clock } = this.#context
    const deadline = clock.now() + timeoutOf(options)
    return (share = 1) => ({
      ...options,
      timeoutMs: Math.max(1, Math.ceil(share * (deadline - clock.now()))),
    })
  }

  /** Introduces a host, and checks that it can become a member. */
  async #prepare(
    replica: MemberReplica,
    id: NodeId,
    address: string,
    options: CallOptions,
  ): Promise<void> {
    const left = this.#budgetOf(options)
    const membership = await this.introduce(replica, id, address, options)
    if (id === this.#context.id || membership.voters.includes(id)) return
    const { group } = replica
    const [members, algorithms] = [membersOf(membership), requiredAlgorithms(replica)]
    const { version } = membership
    const past = this.#pastOf(group)
    await this.#ask(id, { type: 'check', group, members, version, algorithms, past }, left())
  }

  /** Stores the address that `setPeer` was given for a host, if there is one, here and on the members that respond. */
  async keepAddress(replica: Replica, id: NodeId, options: CallOptions): Promise<void> {
    if (!(await this.#book.keepGiven(id))) return
    const members = membersOf(replica.consensus().membership)
    const connected = members.filter((member) => this.#context.peers.has(member))
    await Promise.all(connected.map((member) => this.#book.exchange(member, options).catch(ignore)))
  }

  /** Gives up the stored address of a host that has left, unless another group still has that host. */
  retireAddress(replica: Replica, id: NodeId): Promise<void> {
    return this.#book.retire(id, replica.group).catch(ignore)
  }

  /** Makes one attempt to store an address on a majority of the voters, and to reach the host. Resolves with the members. */
  async introduce(
    replica: Replica,
    id: NodeId,
    address: string,
    options: CallOptions,
  ): Promise<Membership> {
    const { peers } = this.#context
    const left = this.#budgetOf(options)
    await replica.readBarrier('quorum', options)
    const { membership } = replica.consensus()
    const members = membersOf(membership)
    const probe: Probe = { type: 'probe', id, address }
    const others = members.filter((member) => peers.has(member))
    if (id !== this.#context.id) await this.#probe(probe, left())
    else if (others.length > 0) {
      await Promise.any(others.map((other) => this.#ask(other, probe, left()))).catch(
        ({ errors }: AggregateError) => Promise.reject(errors[0] as Error),
      )
    }
    await this.#book.set(id, address)
    const holders = await this.#exchangeWith(members, id, left(EXCHANGE_SHARE))
    const stored = membership.voters.filter((voter) => holders.includes(voter))
    // The exchange may have brought a later entry for the host. The next attempt supersedes it.
    if (2 * stored.length <= membership.voters.length || this.#book.get(id) !== address)
      throw new QuorateError('UNAVAILABLE', 'no majority of the voters has stored the address')
    if (id === this.#context.id || membership.voters.includes(id)) return membership
    if (!peers.has(id)) {
      const message = `host ${id} is not reachable at its address; start it first, without a store of its own, and with ${members.join(', ')} among its peers`
      throw new QuorateError('UNAVAILABLE', message)
    }
    await this.#book.exchange(id, left())
    return membership
  }

  /** Resolves with the hosts that now have this host's addresses. */
  async #exchangeWith(
    hosts: readonly NodeId[],
    adding: NodeId,
    options: CallOptions,
  ): Promise<readonly NodeId[]> {
    const { id: self, peers } = this.#context
    const exchanges = hosts
      .filter((host) => peers.has(host))
      .map((host) =>
        this.#book.exchange(host, options, adding).then(
          () => [host],
          () => [],
        ),
      )
    return [self, ...(await Promise.all(exchanges)).flat()]
  }

  /** Resolves with whether the host was a member before. */
  async #change(
    replica: MemberReplica,
    type: Change['type'],
    id: NodeId,
    options: CallOptions,
  ): Promise<boolean> {
    const wasMemberHere = isMember(replica.consensus().membership, id)
    const what = `${type === 'add' ? 'adding' : 'removing'} host ${id}`
    let [attempts, isUncertain] = [0, false]
    let leaderFailure: Error | undefined
    const attempt = async (left: CallOptions): Promise<boolean> => {
      // This throws the reason.
      if (replica.status !== 'open') await replica.readBarrier('local')
      const { leader, membership } = replica.consensus()
      // A removed host no longer learns who leads, so every second attempt tries another voter.
      const voter = membership.voters[(attempts >> 1) % membership.voters.length]
      const to = (attempts++ % 2 === 0 ? leader : undefined) ?? voter ?? replica.id
      try {
        const change = { type, group: replica.group, id, timeoutMs: timeoutOf(left) }
        // After an attempt without a response, the leader may already have made the change.
        return (await this.#ask(to, change, left)) === true || (isUncertain && wasMemberHere)
      } catch (error) {
        isUncertain ||= isQuorateError(error, 'OUTCOME_UNKNOWN')
        if (to === leader) leaderFailure = error as Error
        // The timeout must give the leader's reason, and not that another voter does not lead.
        else if (isTransient(error)) throw leaderFailure ?? error
        throw error
      }
    }
    return retry(this.#context.clock, what, options, attempt, replica).catch((cause: Error) => {
      if (!isUncertain) throw cause
      const message = `${what} is not confirmed, and the call can be repeated: ${cause.message}`
      throw new QuorateError('OUTCOME_UNKNOWN', message, { cause })
    })
  }

  async #ask(to: NodeId, request: Request, options: CallOptions): Promise<unknown> {
    const { id, peers, calls } = this.#context
    if (to !== id && !peers.has(to))
      throw new QuorateError('UNAVAILABLE', `host ${to} is unreachable`)
    const response = await calls.call(to, SERVICE, encodeUtf8(JSON.stringify(request)), options)
    return JSON.parse(decodeUtf8(response))
  }

  async #answer(request: Request): Promise<unknown> {
    if (request.type === 'probe') return this.#probe(request)
    const { id, replicas } = this.#context
    const replica = replicas.get(request.group)
    if (replica?.status !== 'open')
      throw new QuorateError('UNAVAILABLE', `host ${id} does not run group "${request.group}"`)
    const { role, membership, isJoining, lastIndex } = replica.consensus()
    if (request.type === 'membership')
      return { ...membership, isJoining } satisfies MembershipReport
    if (request.type !== 'check') return this.#changeAtLeader(replica, request)
    const refusal = algorithmRefusal(replica, request.algorithms)
    if (refusal !== undefined) throw refusal
    if (role === 'leader' && !membership.voters.some((voter) => request.members.includes(voter))) {
      const message = `host ${id} has started a group "${request.group}" of its own; drop that replica, and start it with voters: undefined`
      throw new QuorateError('INVALID_MEMBERSHIP', message)
    }
    // A group has one first membership. Its leader has sent no entries to a host outside that membership.
    const isFirst = request.version === 1 && membership.version === 1
    const isOutside = isFirst && !request.members.includes(id) && isMember(membership, id)
    if (lastIndex > 0 && (isOutside || this.#hasOtherPast(membership, request))) {
      const message = `host ${id} has a separate group "${request.group}" with the voters ${membership.voters.join(', ')}, and two groups cannot be merged; back up one of them, and drop its replicas`
      throw new QuorateError('INVALID_MEMBERSHIP', message)
    }
    const unknown = this.#book.unknownAmong(request.members)
    if (unknown.length === 0) return undefined
    const message = `host ${id} has no address of ${unknown.join(', ')}; list all members among its transport's peers`
    throw new QuorateError('INVALID_MEMBERSHIP', message)
  }

  /**
   * Whether this host's entries belong to another group than the asking one. A former member shares a present or former
   * member with its group, even if all of those were replaced. It has also committed nothing that the group has not.
   */
  #hasOtherPast(membership: Membership, { group, members, past }: Check): boolean {
    if (past === undefined) return false
    const { hosts, spans } = this.#pastOf(group)
    if (conflictingSpans(spans, past.spans) !== undefined) return true
    // This host may have been in both groups. A replica that is still joining knows no members.
    const known = [...membersOf(membership), ...hosts].filter((id) => id !== this.#context.id)
    return known.length > 0 && !known.some((id) => members.includes(id) || past.hosts.includes(id))
  }

  /** A change that is already in force only confirms the leadership, so a request can be repeated. */
  async #changeAtLeader(replica: MemberReplica, { type, id, timeoutMs }: Change): Promise<boolean> {
    const { role, membership } = replica.consensus()
    if (role !== 'leader') throw new QuorateError('NOT_LEADER', `host ${replica.id} does not lead`)
    const others = (ids: readonly NodeId[]): NodeId[] => ids.filter((each) => each !== id)
    const { voters, learners, witnesses, version } = membership
    if (type === 'remove') {
      const options = { timeoutMs: Math.ceil(REMOVAL_CHECK_SHARE * timeoutMs) }
      await checkRemoval(replica.consensusFactory, voters, id, (voter) =>
        this.#canVote(voter, replica.group, options),
      )
    }
    const target =
      type === 'add'
        ? { voters: [...others(voters), id], learners: others(learners), witnesses }
        : { voters: others(voters), learners: others(learners), witnesses: others(witnesses) }
    try {
      await replica.changeMembership(target, { timeoutMs, expectedVersion: version })
      return isMember(membership, id)
    } catch (cause) {
      if (!isQuorateError(cause, 'CONFLICT')) throw cause
      throw new QuorateError('CONFLICT', cause.message, { retryable: true })
    }
  }

  #canVote(voter: NodeId, group: GroupId, options: CallOptions): Promise<boolean> {
    return this.#ask(voter, { type: 'membership', group }, options).then(
      (report) => (report as MembershipReport).isJoining !== true,
      () => false,
    )
  }
}

function checkCall(name: string, id: NodeId, options: CallOptions): void {
  checkId(id, "a member's id")
  rejectUnknownOptions(options, ['timeoutMs', 'signal'], name)
  checkTimeout(options.timeoutMs)
  checkSignal(options.signal)
}

/** @throws QuorateError `INVALID_ARGUMENT` */
export function checkAddress(id: NodeId, address: unknown): void {
  if (typeof address === 'string' && address.length <= ADDRESS_LENGTH_MAX) return
  const message = `the address of host ${id} must be a string of at most ${ADDRESS_LENGTH_MAX} characters, such as "ws://10.0.0.4:7001"`
  throw new QuorateError('INVALID_ARGUMENT', message)
}
