// Before two replicas exchange consensus messages on a connection, their hosts compare quorum options and committed
// histories (ADR 82). The transport's handshake cannot do that, because groups open after it.
//
// Only a replica with something to protect waits: one with quorum options, or with committed entries that no store checks.
import { decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { GroupId, NodeId } from '@quorate/core'
import type { Host } from '../api/host.ts'
import type { PeerFaults } from '../health/peer-faults.ts'
import type { Span } from '../history/commit-history.ts'
import { reportGroupsMax } from '../history/history-checks.ts'
import type { HistoryReport } from '../history/history-checks.ts'
import type { HostedReplica } from '../replica/hosted-replica.ts'
import { lacksService } from '../rpc/calls.ts'
import type { Calls } from '../rpc/calls.ts'
import { ignore } from '../time/waiting.ts'
import { differ, hasQuorumOptions, quorumOptionsOf, quorumRefusal } from './quorum-options.ts'
import type { QuorumOptions } from './quorum-options.ts'

const SERVICE = 'quorate-handshake'
const CALL = { timeoutMs: 30_000 }
/** A request or its response may be lost, and a refused peer may reopen its replica. A later message then asks again. */
const RETRY_MS = 200
/** The newest messages of a replica wait for the response. Cores repeat the others. */
const HELD_MAX = 8

/** The request and the response. They are JSON, so that releases can add fields. */
interface Hello {
  readonly history: HistoryReport
  /** The groups to compare. A group has no options if the sender does not run it. */
  readonly groups: readonly (readonly [GroupId, QuorumOptions?])[]
}

interface Waiting {
  askedMs: number
  readonly held: (() => void)[]
}

/** What is known about a peer on its current connection. */
export interface Contact {
  /** Whether it runs release 0.8.0, which has no handshake. */
  isLegacy?: boolean
  /** The replicas that need no handshake with it any more, each with the peer's options if those differ. */
  readonly compared: WeakMap<HostedReplica, QuorumOptions | undefined>
  readonly waiting: WeakMap<HostedReplica, Waiting>
  /** The groups for the requests at the end of this turn. */
  readonly queue: GroupId[]
}

/** The history checks of a host's groups, which exchange their reports in the handshake. */
interface Histories {
  spansOf(group: GroupId): readonly Span[]
  report(
    peer: NodeId,
    contact: Contact,
    wanted: readonly GroupId[],
  ): { readonly history: HistoryReport; readonly onReceived: () => void }
  receive(peer: NodeId, contact: Contact, report: HistoryReport): void
}

interface Context {
  readonly host: Pick<Host, 'clock' | 'limits' | 'logger'>
  readonly calls: Pick<Calls, 'call' | 'serve'>
  readonly replicas: ReadonlyMap<GroupId, HostedReplica>
  readonly faults: PeerFaults
  histories(): Histories
}

export class Handshakes {
  readonly contacts: Map<NodeId, Contact> = new Map()
  readonly #context: Context

  constructor(context: Context) {
    this.#context = context
    context.calls.serve(SERVICE, (request, { from }) => {
      const contact = this.contacts.get(from) ?? newContact()
      const hello = JSON.parse(decodeUtf8(request)) as Hello
      const groups = hello.groups.map(([group]) => group)
      // The response must include the spans of a replica that the request stops.
      const { bytes } = this.#hello(from, contact, groups)
      this.#receive(from, contact, hello)
      return bytes
    })
  }

  onPeer(peer: NodeId, state: 'reachable' | 'unreachable'): void {
    if (state === 'reachable') this.contacts.set(peer, newContact())
    else this.contacts.delete(peer)
  }

  /** A replica with majority quorums never asks, so peers must learn that this one is gone before another opens. */
  onClosed({ group, consensusFactory }: HostedReplica): void {
    if (!hasQuorumOptions(consensusFactory)) return
    for (const [peer, contact] of this.contacts) this.#enqueue(peer, contact, group)
  }

  /** Whether a message between a replica and a peer can pass now. Otherwise pass it to {@link hold}. */
  admits(replica: HostedReplica, peer: NodeId): boolean {
    const contact = this.contacts.get(peer)
    if (contact === undefined) return !hasQuorumOptions(replica.consensusFactory)
    if (contact.isLegacy === true) return true
    if (contact.compared.has(replica)) {
      const theirs = contact.compared.get(replica)
      return theirs === undefined || !this.#refuses(replica, peer, theirs)
    }
    const { group, consensusFactory } = replica
    if (hasQuorumOptions(consensusFactory)) return false
    if (this.#context.histories().spansOf(group).length > 0) return false
    contact.compared.set(replica, undefined)
    return true
  }

  /** Asks the peer, and calls `pass` if its response admits the message. */
  hold(replica: HostedReplica, peer: NodeId, pass: () => void): void {
    const contact = this.contacts.get(peer)
    if (contact === undefined) return
    const waiting = contact.waiting.get(replica) ?? { askedMs: -Infinity, held: [] }
    contact.waiting.set(replica, waiting)
    if (waiting.held.push(pass) > HELD_MAX) waiting.held.shift()
    const nowMs = this.#context.host.clock.now()
    if (nowMs - waiting.askedMs < RETRY_MS) return
    waiting.askedMs = nowMs
    this.#enqueue(peer, contact, replica.group)
  }

  broadcast(): void {
    for (const peer of this.contacts.keys()) this.greet(peer).catch(ignore)
  }

  /** Compares `groups` with a peer. Resolves with whether the peer has responded. */
  async greet(peer: NodeId, groups: readonly GroupId[] = []): Promise<boolean> {
    const { host, calls, replicas } = this.#context
    const contact = this.contacts.get(peer)
    if (contact === undefined) return false
    try {
      if (contact.isLegacy !== true) {
        const { bytes, onReceived } = this.#hello(peer, contact, groups)
        const response = await calls.call(peer, SERVICE, bytes, CALL)
        onReceived()
        this.#receive(peer, contact, JSON.parse(decodeUtf8(response)) as Hello)
      }
    } catch (error) {
      if (!lacksService(error)) {
        host.logger.debug({ peer, error }, 'a peer did not complete the handshake')
        return false
      }
      contact.isLegacy = true
      for (const replica of replicas.values()) this.#release(replica, peer, contact)
    }
    return true
  }

  #enqueue(peer: NodeId, { queue }: Contact, group: GroupId): void {
    if (queue.push(group) > 1) return
    const { host } = this.#context
    host.clock.defer(() => {
      while (queue.length > 0)
        this.greet(peer, queue.splice(0, reportGroupsMax(host))).catch(ignore)
    })
  }

  #hello(
    peer: NodeId,
    contact: Contact,
    wanted: readonly GroupId[],
  ): { readonly bytes: Uint8Array; readonly onReceived: () => void } {
    const { history, onReceived } = this.#context.histories().report(peer, contact, wanted)
    const named = new Set([...wanted, ...history.groups.map(([group]) => group)])
    const groups = [...named].map((group): Hello['groups'][number] => {
      const replica = this.#context.replicas.get(group)
      return replica?.isRunning ? [group, quorumOptionsOf(replica.consensusFactory)] : [group]
    })
    return { bytes: encodeUtf8(JSON.stringify({ history, groups } satisfies Hello)), onReceived }
  }

  #receive(peer: NodeId, contact: Contact, { history, groups }: Hello): void {
    const { replicas, histories } = this.#context
    histories().receive(peer, contact, history)
    for (const [group, theirs] of groups) {
      const replica = replicas.get(group)
      if (replica === undefined) continue
      if (theirs === undefined) {
        contact.compared.delete(replica)
        contact.waiting.delete(replica)
        continue
      }
      const isSame = !differ(quorumOptionsOf(replica.consensusFactory), theirs)
      contact.compared.set(replica, isSame ? undefined : theirs)
      this.#release(replica, peer, contact)
    }
  }

  #release(replica: HostedReplica, peer: NodeId, contact: Contact): void {
    const held = contact.waiting.get(replica)?.held.splice(0) ?? []
    if (this.contacts.get(peer) !== contact || !replica.isRunning) return
    if (contact.isLegacy === true && held.length === 0) return
    if (!this.admits(replica, peer)) return
    contact.waiting.delete(replica)
    for (const pass of held) pass()
  }

  #refuses(replica: HostedReplica, peer: NodeId, theirs: QuorumOptions): boolean {
    const reason = quorumRefusal(replica, peer, theirs)
    if (reason !== undefined) this.#context.faults.onOtherOptions(replica.group, peer, reason)
    return reason !== undefined
  }
}

function newContact(): Contact {
  return { compared: new WeakMap(), waiting: new WeakMap(), queue: [] }
}
