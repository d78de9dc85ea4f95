// The values of raft.qnt, as far as the replay reads them, and their form in the core.
import type { Entry, Membership } from '@quorate/core'
import { encode, encodeUtf8, membershipCodec } from '@quorate/core'
import { namesOf } from '../cores.ts'
import type { Variant } from '../itf.ts'

interface Members {
  readonly version: number
  readonly voters: readonly number[]
  readonly outgoing: readonly number[]
  readonly learners: readonly number[]
}

type Log = readonly {
  readonly term: number
  readonly content: Variant<{ Noop: []; Command: number; Membership: Members }>
}[]

/** `Message` of raft.qnt. */
export interface Message {
  readonly src: number
  readonly dst: number
  readonly term: number
  readonly body: Variant<{
    Vote: {
      candidate: number
      pre: boolean
      relay: boolean
      transfer: boolean
      lastIndex: number
      lastTerm: number
    }
    VoteReply: { candidate: number; voter: number; pre: boolean; granted: boolean }
    Append: { seq: number; prevIndex: number; prevTerm: number; entries: Log; commit: number }
    Offer: { seq: number; log: Log }
    AppendReply: { seq: number; ok: boolean; index: number; blank: number }
    Heartbeat: { round: number; commit: number; vouch: number }
    HeartbeatReply: { round: number; blank: number }
    TimeoutNow: []
  }>
}

/** `Event` of raft-group.qnt. */
export type Event = Variant<
  Record<
    'Idle' | 'Timeout' | 'Tick' | 'Flush' | 'SendTimeoutNow' | 'Refill' | 'Restart' | 'LoseDisk',
    []
  > & {
    Receive: Message
    Propose: number
    Change: Members
    Replicate: { dst: number }
    SendSnapshot: number
  }
>

/** `Replica` of raft.qnt. */
export interface Replica {
  readonly id: number
  readonly preVote: boolean
  readonly initial: Members
  readonly term: number
  readonly vote: number
  readonly amnesiac: boolean
  readonly log: Log
  readonly stable: number
  readonly storedCommit: number
  readonly leader: number
  readonly commit: number
  readonly applied: number
  readonly peers: readonly (readonly [number, { readonly matched: number }])[]
  readonly seq: number
  readonly out: readonly Message[]
}

/** The membership of the core. */
export function membersOf({ version, voters, outgoing, learners }: Members): Membership {
  const named = {
    voters: namesOf(voters),
    outgoing: namesOf(outgoing),
    learners: namesOf(learners),
  }
  return { version, ...named, witnesses: [], learnersNext: [] }
}

/** The entries of the core, the first of which follows `prev`. */
export function entriesOf(log: Log, prev = 0): Entry[] {
  return log.map(({ term, content: { tag, value } }, at): Entry => {
    const position = { index: prev + 1 + at, epoch: term }
    if (tag === 'Noop') return { ...position, kind: 'noop', payload: new Uint8Array(0) }
    if (tag === 'Command') return { ...position, kind: 'command', payload: encodeUtf8(`${value}`) }
    return { ...position, kind: 'membership', payload: encode(membershipCodec, membersOf(value)) }
  })
}
