// The values of paxos.qnt, as far as the replay reads them, and their form in the core.
import type { Entry, Membership } from '@quorate/core'
import { encode, encodeUtf8, membershipCodec, membershipOf } from '@quorate/core'
import { namesOf } from '../cores.ts'
import type { Variant } from '../itf.ts'

/** `UNBRIEFED` of paxos.qnt. */
export const UNBRIEFED = 1_000_000

interface Config {
  readonly version: number
  readonly voters: readonly number[]
}

type Log = readonly {
  readonly ballot: number
  readonly content: Variant<{ Command: number; StopSign: Config }>
}[]

/** `Message` of paxos.qnt. */
export interface Message {
  readonly src: number
  readonly dst: number
  readonly config: number
  readonly ballot: number
  readonly body: Variant<{
    Prepare: { accepted: number; length: number; decided: number }
    Promise: { accepted: number; log: Log; decided: number; blank: boolean }
    Nack: []
    Accept: { prev: number; prevBallot: number; entries: Log; syncTo: number; decided: number }
    Accepted: { index: number; gap: boolean; blank: boolean }
    Decide: number
    Heartbeat: { round: number; decided: number }
    HeartbeatReply: { round: number; decided: number; blank: boolean; briefed: boolean }
    Read: number
    ReadReply: { token: number; index: number }
    Pulled: { log: Log; initial: Config }
    Offer: { log: Log }
  }>
}

/** `Event` of paxos-group.qnt. */
export type Event = Variant<
  Record<'Idle' | 'Timeout' | 'Tick' | 'Flush' | 'Refill' | 'Restart' | 'LoseDisk', []> & {
    Receive: Message
    Propose: number
    Change: readonly number[]
    Replicate: { dst: number }
    Donate: number
    SendSnapshot: number
  }
>

/** `Replica` of paxos.qnt. */
export interface Replica {
  readonly id: number
  readonly config: Config
  readonly promised: number
  readonly accepted: number
  readonly amnesiacUpTo: number
  readonly log: Log
  readonly stable: number
  readonly storedDecided: number
  readonly role: string
  readonly decided: number
  readonly applied: number
  readonly syncIndex: number
  readonly peers: readonly (readonly [number, { readonly matched: number }])[]
  readonly out: readonly Message[]
}

/** The membership of the core. */
export function membersOf({ version, voters }: Config): Membership {
  return membershipOf({ voters: namesOf(voters) }, version)
}

/** The entries of the core, the first of which follows `prev`. */
export function entriesOf(log: Log, prev = 0): Entry[] {
  return log.map(({ ballot, content: { tag, value } }, at) => ({
    index: prev + 1 + at,
    epoch: ballot,
    kind: tag === 'Command' ? 'command' : 'membership',
    payload: tag === 'Command' ? encodeUtf8(`${value}`) : encode(membershipCodec, membersOf(value)),
  }))
}
