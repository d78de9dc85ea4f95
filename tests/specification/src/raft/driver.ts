// Turns the events of raft-group.qnt into inputs of Raft's cores, and compares the results.
import { deepStrictEqual, ok } from 'node:assert'
import type { NodeId } from '@quorate/core'
import { decode, defined, encodeUtf8 } from '@quorate/core'
import { assertNever } from '@quorate/core/internal'
import type { RaftMessage } from '@quorate/raft'
import { raft } from '@quorate/raft'
import { hardStateCodec, noHardState } from '../../../../packages/raft/src/state/hard-state.ts'
import { Cores, TIMING, nameOf } from '../cores.ts'
import type { Step } from '../itf.ts'
import type { Driver } from '../replay.ts'
import { assertSameMessages } from '../replay.ts'
import type { Event, Message, Replica } from './model.ts'
import { entriesOf, membersOf } from './model.ts'

/** The specification determines these messages; when the others are sent is left to the core. */
const DETERMINED = new Set(['vote', 'voteReply', 'appendReply', 'heartbeat', 'heartbeatReply'])
/** Fields for flow control, priorities and bounded staleness. */
const NOT_MODELLED = ['hint', 'hintTerm', 'priority', 'stamp', 'leaderCommit']

/** The cores of one trace of Raft. */
export class RaftDriver implements Driver<Event, Replica> {
  readonly #cores: Cores<RaftMessage>
  /** The core's number of each append, by the term and the number that it has in the trace. */
  readonly #appendIds = new Map<string, number>()

  constructor({ initial, preVote }: Replica, marks: Set<string>) {
    const consensus = raft({ ...TIMING, preVote, checkQuorum: false })
    this.#cores = new Cores(consensus, membersOf(initial), marks)
  }

  perform({ event, replica }: Step<Event, Replica>): void {
    const id = nameOf(replica.id)
    this.#input(id, event, replica)
    if (replica.stable === replica.log.length) this.#cores.persist(id)
  }

  compare(replica: Replica): void {
    const { running, durable, written } = this.#cores.replica(nameOf(replica.id))
    const status = running.status()
    const hard =
      durable.hardState === undefined ? noHardState : decode(hardStateCodec, durable.hardState)
    const { term, vote, amnesiac, storedCommit, leader, commit, applied, peers } = replica
    deepStrictEqual(
      {
        term: hard.term,
        vote: hard.vote ?? nameOf(0),
        amnesiac: hard.hasLostState,
        storedCommit: hard.commit,
        leader: status.leader ?? nameOf(0),
        commit: status.commitIndex,
        applied: status.appliedIndex,
        matched: new Map(status.peers.map(({ id, matchIndex }) => [id, matchIndex])),
        log: written.entries,
      },
      {
        term,
        vote: nameOf(vote),
        amnesiac,
        storedCommit,
        leader: nameOf(leader),
        commit,
        applied,
        matched: new Map(peers.map(([id, { matched }]) => [nameOf(id), matched])),
        log: entriesOf(replica.log).slice(written.firstIndex - 1),
      },
    )
    const sent = this.#cores.messages.splice(0)
    const expected = replica.out.map((m) => ({ to: nameOf(m.dst), message: this.#wire(m) }))
    assertSameMessages(sent.filter(isDetermined), expected.filter(isDetermined), NOT_MODELLED)
    for (const { to, message } of sent) assertAllowed(replica, to, message)
  }

  #input(id: NodeId, { tag, value }: Event, replica: Replica): void {
    const cores = this.#cores
    switch (tag) {
      case 'Idle':
      case 'Flush':
      case 'SendTimeoutNow':
        return
      case 'Timeout':
        return void cores.campaign(id)
      case 'Tick':
        return cores.wake(id)
      case 'Receive':
        return cores.receive(id, nameOf(value.src), this.#wire(value))
      case 'Propose':
        return void cores.propose(id, encodeUtf8(`${value}`))
      case 'Change':
        return void cores.changeMembership(id, membersOf(value))
      case 'Replicate':
        return this.#drawAppendId(replica, nameOf(value.dst))
      case 'SendSnapshot':
        cores.publishSnapshot(id)
        return this.#drawAppendId(replica, nameOf(value))
      case 'Refill':
        return void cores.refill(id)
      case 'Restart':
        return cores.reboot(id)
      case 'LoseDisk':
        return cores.loseDisk(id)
      default:
        return assertNever(tag, 'an unknown event')
    }
  }

  /** A leader takes only answers to numbers that it has used: makes it send a probe or an offer. */
  #drawAppendId({ id, term, seq }: Replica, peer: NodeId): void {
    const cores = this.#cores
    cores.step(nameOf(id), { type: 'peerUnreachable', peer })
    cores.step(nameOf(id), { type: 'peerReachable', peer })
    if (cores.messages.length === 0)
      cores.receive(nameOf(id), peer, { type: 'refill', term, index: 0 })
    const message = cores.messages.at(-1)?.message
    ok(message !== undefined && 'id' in message, 'the leader sends an append or an offer')
    this.#appendIds.set(`${term}/${seq}`, message.id)
  }

  #wire({ term, body: { tag, value } }: Message): RaftMessage {
    const idOf = (seq: number): number =>
      defined(this.#appendIds.get(`${term}/${seq}`), 'it was sent')
    switch (tag) {
      case 'Vote':
        return { type: 'vote', term, ...value, candidate: nameOf(value.candidate) }
      case 'VoteReply': {
        const names = { candidate: nameOf(value.candidate), voter: nameOf(value.voter) }
        return { type: 'voteReply', term, ...value, ...names }
      }
      case 'Append': {
        const entries = entriesOf(value.entries, value.prevIndex)
        return { type: 'append', term, ...value, id: idOf(value.seq), entries }
      }
      case 'Offer': {
        const snapshot = this.#cores.snapshotAt(value.log.length)
        return { type: 'snapshotOffer', term, id: idOf(value.seq), snapshot, others: [] }
      }
      case 'AppendReply': {
        const { seq, ...answer } = value
        return { type: 'appendReply', term, ...answer, id: idOf(seq), hint: 0, hintTerm: 0 }
      }
      case 'Heartbeat':
        return { type: 'heartbeat', term, ...value, leaderCommit: 0, echo: 0, hibernate: false }
      case 'HeartbeatReply': {
        const unused = { stamp: 0, priority: 1, hibernating: false, starved: [] }
        return { type: 'heartbeatReply', term, ...value, ...unused }
      }
      case 'TimeoutNow':
        return { type: 'timeoutNow', term }
      default:
        return assertNever(tag, 'an unknown message')
    }
  }
}

function isDetermined({ message }: { readonly message: RaftMessage }): boolean {
  return DETERMINED.has(message.type)
}

/** An append is any part of the leader's log; a commit notice ends within what the peer has. */
function assertAllowed({ log, commit, peers }: Replica, to: NodeId, m: RaftMessage): void {
  if (m.type === 'commit') {
    const matched = peers.find(([id]) => nameOf(id) === to)?.[1].matched ?? commit
    ok(m.commit <= Math.min(commit, matched), 'a commit notice exceeds what is known')
  } else if (m.type === 'append') {
    deepStrictEqual(m.entries, entriesOf(log).slice(m.prevIndex, m.prevIndex + m.entries.length))
    deepStrictEqual(m.prevTerm, log[m.prevIndex - 1]?.term ?? 0)
    ok(m.commit <= commit, 'an append exceeds the commit index')
  }
}
