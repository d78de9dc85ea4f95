// Turns the events of paxos-group.qnt into inputs of Paxos' cores, and compares the results.
import { deepStrictEqual, ok } from 'node:assert'
import type { NodeId } from '@quorate/core'
import { decode, encodeUtf8 } from '@quorate/core'
import { assertNever, drawToken } from '@quorate/core/internal'
import type { PaxosMessage } from '@quorate/paxos'
import { paxos } from '@quorate/paxos'
import { hardStateCodec } from '../../../../packages/paxos/src/state/hard-state.ts'
import { Cores, TIMING, nameOf, namesOf, randomOf } from '../cores.ts'
import type { Step } from '../itf.ts'
import type { Driver } from '../replay.ts'
import { assertSameMessages } from '../replay.ts'
import type { Event, Message, Replica } from './model.ts'
import { UNBRIEFED, entriesOf, membersOf } from './model.ts'

/** When these messages are sent is left to the core; the specification determines all others. */
const FREE = new Set([
  'accept',
  'decide',
  'offer',
  'pull',
  'refill',
  'ask',
  'answer',
  'takeOver',
  'wake',
])
/** Fields for priorities and bounded staleness, and the choice of entries, which `assertAllowed` checks. */
const NOT_COMPARED = ['priority', 'stamp', 'echo', 'prev', 'entries']
/** After so many election timeouts every lease has ended, and every request may be repeated. */
const LONG_WAIT = 20
const TICKS_MAX = 10
const NOTHING_STORED = { promised: 0, accepted: 0, decided: 0, lostStateUpTo: 0 }

/** The cores of one trace of Multi-Paxos. */
export class PaxosDriver implements Driver<Event, Replica> {
  readonly #cores: Cores<PaxosMessage>
  /** The ballot of each replica that leads. */
  readonly #leaders = new Map<NodeId, number>()

  constructor({ config }: Replica, marks: Set<string>) {
    this.#cores = new Cores(paxos(TIMING), membersOf(config), marks)
  }

  perform({ event, replica }: Step<Event, Replica>): void {
    const id = nameOf(replica.id)
    // Leases and timeouts are not modelled: time passes before each step, except within a leadership.
    const isDeposed = replica.role === 'follower' && this.#leaders.get(id) !== replica.promised
    if (!this.#leaders.has(id) || isDeposed) this.#cores.skip(id, LONG_WAIT)
    this.#input(id, event)
    if (replica.stable === replica.log.length) this.#cores.persist(id)
    if (replica.role === 'leader') this.#leaders.set(id, replica.promised)
    else this.#leaders.delete(id)
  }

  compare(replica: Replica): void {
    const { running, durable, written } = this.#cores.replica(nameOf(replica.id))
    const status = running.status()
    const hard =
      durable.hardState === undefined ? NOTHING_STORED : decode(hardStateCodec, durable.hardState)
    const { promised, accepted, amnesiacUpTo, storedDecided, decided, applied, peers } = replica
    deepStrictEqual(
      {
        promised: hard.promised,
        accepted: hard.accepted,
        amnesiacUpTo: Math.min(hard.lostStateUpTo, UNBRIEFED),
        storedDecided: hard.decided,
        config: status.membership.version,
        decided: status.commitIndex,
        applied: status.appliedIndex,
        matched: new Map(status.peers.map(({ id, matchIndex }) => [id, matchIndex])),
        log: written.entries,
      },
      {
        promised,
        accepted,
        amnesiacUpTo,
        storedDecided,
        config: replica.config.version,
        decided,
        applied,
        matched: new Map(peers.map(([id, { matched }]) => [nameOf(id), matched])),
        log: entriesOf(replica.log).slice(written.firstIndex - 1),
      },
    )
    const sent = this.#cores.messages.splice(0)
    const expected = replica.out.map((m) => ({ to: nameOf(m.dst), message: this.#wire(m) }))
    assertSameMessages(sent.filter(isDetermined), expected.filter(isDetermined), NOT_COMPARED)
    for (const { message } of sent) assertAllowed(replica, message)
  }

  #input(id: NodeId, { tag, value }: Event): void {
    const cores = this.#cores
    switch (tag) {
      case 'Idle':
      case 'Flush':
      case 'Replicate':
        return
      case 'Timeout':
        return this.#prepare(id)
      case 'Tick':
        return cores.wake(id)
      case 'Receive':
        return cores.receive(id, nameOf(value.src), this.#wire(value))
      case 'Propose':
        return void cores.propose(id, encodeUtf8(`${value}`))
      case 'Change':
        return void cores.changeMembership(id, { voters: namesOf(value) })
      case 'Donate':
        return cores.receive(id, nameOf(value), {
          type: 'pull',
          config: 0,
          ballot: 0,
          first: 1,
          last: 0,
        })
      case 'SendSnapshot':
        return cores.publishSnapshot(id)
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

  /** Ticks a core until it prepares. Each peer that it asks answers that it has no leader. */
  #prepare(id: NodeId): void {
    const cores = this.#cores
    const { running } = cores.replica(id)
    const { epoch } = running.status()
    const leaderless = { happy: false, led: false, priority: 1, decided: 0 }
    for (let ticks = 0; ticks < TICKS_MAX && running.status().epoch === epoch; ticks++) {
      cores.wake(id)
      for (const { to, message } of cores.matching()) {
        if (message.type === 'ask')
          cores.receive(id, to, { ...message, type: 'answer', ...leaderless })
      }
    }
  }

  #wire({ config, ballot, body: { tag, value } }: Message): PaxosMessage {
    const head = { config, ballot }
    switch (tag) {
      case 'Prepare':
        return { type: 'prepare', ...head, ...value, transfer: false }
      case 'Promise': {
        const { log, ...standing } = value
        const whole = { length: log.length, floor: undefined, prev: 0, entries: entriesOf(log) }
        return { type: 'promise', ...head, ...standing, ...whole }
      }
      case 'Nack':
        return { type: 'nack', ...head }
      case 'Accept': {
        const entries = entriesOf(value.entries, value.prev)
        return { type: 'accept', ...head, ...value, prevEpoch: value.prevBallot, entries }
      }
      case 'Accepted':
        return { type: 'accepted', ...head, ...value, partial: false }
      case 'Decide':
        return { type: 'decide', ...head, decided: value }
      case 'Heartbeat':
        return { type: 'heartbeat', ...head, ...value, happy: true, hibernate: false, echo: 0 }
      case 'HeartbeatReply': {
        const unused = { stamp: 0, priority: 1, hibernating: false, starved: [] }
        return { type: 'heartbeatReply', ...head, ...value, ...unused }
      }
      case 'Read':
        return { type: 'read', ...head, token: tokenOf(value), lease: false }
      case 'ReadReply':
        return { type: 'readReply', ...head, token: tokenOf(value.token), index: value.index }
      case 'Pulled': {
        const whole = { prev: 0, decided: value.log.length, entries: entriesOf(value.log) }
        return { type: 'pulled', ...head, ...whole, base: membersOf(value.initial) }
      }
      case 'Offer':
        return {
          type: 'offer',
          ...head,
          snapshot: this.#cores.snapshotAt(value.log.length),
          others: [],
        }
      default:
        return assertNever(tag, 'an unknown message')
    }
  }
}

function tokenOf(incarnation: number): number {
  return drawToken(randomOf(incarnation), () => false)
}

function isDetermined({ message }: { readonly message: PaxosMessage }): boolean {
  return !FREE.has(message.type)
}

/** A message may have any part of its sender's log, and calls nothing decided that is not. */
function assertAllowed({ log, decided, promised, syncIndex }: Replica, m: PaxosMessage): void {
  if ('decided' in m) ok(m.decided <= decided, `${m.type} exceeds the decided index`)
  if ('entries' in m)
    deepStrictEqual(m.entries, entriesOf(log).slice(m.prev, m.prev + m.entries.length))
  if (m.type !== 'accept' || m.ballot !== promised) return
  deepStrictEqual([m.prevEpoch, m.syncTo], [log[m.prev - 1]?.ballot ?? 0, syncIndex])
}
