// Read barriers at a replica that does not lead: each is sent to the leader, sent again if the answer is
// overdue, and sent to the next leader if there is another.
import type { NodeId } from '../ids.ts'
import type { Random } from '../random.ts'
import type { Outbox } from './outbox.ts'
import type { ForwardedRead, PendingReads } from './pending-reads.ts'

/** Replica state used to forward reads to the leader. */
export interface Forwarding {
  /** The host of this replica. */
  readonly id: NodeId
  /** The time of the current step. */
  readonly now: number
  /** The leader, if known. */
  readonly leader: NodeId | undefined
  /** The options of the algorithm. */
  readonly options: { readonly heartbeatIntervalMs: number }
  /** Pending read barriers. */
  readonly reads: PendingReads
  /** The effects of the current step. */
  readonly out: Pick<Outbox<unknown>, 'reject'>
  /** Time of the next retry of a forwarded read. */
  retryReadsAt: number
  /** Records a coverage mark under the algorithm's name. */
  markShared(name: string): void
}

/** Sends the algorithm's read index request to the leader. */
export type AskLeader<R> = (r: R, leader: NodeId, read: ForwardedRead) => void

/** Sends a read to the leader as soon as one is known. */
export function forwardRead<R extends Forwarding>(
  r: R,
  read: ForwardedRead,
  ask: AskLeader<R>,
): void {
  r.reads.forwarded.set(read.token, read)
  if (r.leader !== undefined) send(r, r.leader, read, ask)
}

function send<R extends Forwarding>(
  r: R,
  leader: NodeId,
  read: ForwardedRead,
  ask: AskLeader<R>,
): void {
  read.sentAt = r.now
  r.retryReadsAt = Math.min(r.retryReadsAt, r.now + retryMs(r))
  ask(r, leader, read)
}

/** After how long an answer is overdue. */
function retryMs(r: Forwarding): number {
  return 3 * r.options.heartbeatIntervalMs
}

/** Retries overdue requests, and rejects reads whose deadline has passed. */
export function tickForwarded<R extends Forwarding>(r: R, ask: AskLeader<R>): void {
  if (r.now < forwardedWakeAt(r)) return
  r.retryReadsAt = Number.POSITIVE_INFINITY
  for (const read of r.reads.forwarded.values()) {
    if (r.now >= read.deadline) {
      r.reads.forwarded.delete(read.token)
      r.out.reject(read.id, 'NO_QUORUM', 'no leader confirmed the read', r.leader)
    } else if (r.leader === undefined) {
      // Sent once there is a leader.
    } else if (r.now >= read.sentAt + retryMs(r)) {
      r.markShared('read/asked-again')
      send(r, r.leader, read, ask)
    } else {
      r.retryReadsAt = Math.min(r.retryReadsAt, read.sentAt + retryMs(r))
    }
  }
}

/** Returns the time of the next retry or deadline of a forwarded read. */
export function forwardedWakeAt(r: Forwarding): number {
  // They are in order of arrival, and so in order of their deadlines.
  for (const { deadline } of r.reads.forwarded.values()) {
    return r.leader === undefined ? deadline : Math.min(deadline, r.retryReadsAt)
  }
  return Number.POSITIVE_INFINITY
}

/** Schedules an immediate tick to send the reads that were waiting for a leader, or for its predecessor. */
export function leaderFound(r: Forwarding): void {
  for (const read of r.reads.forwarded.values()) read.sentAt = Number.NEGATIVE_INFINITY
  if (r.reads.forwarded.size > 0) r.retryReadsAt = r.now
}

/**
 * Queues a former leader's local reads for the next leader.
 *
 * Other replicas retry their own reads.
 */
export function leaderLost<R extends Forwarding>(r: R, nextToken: (r: R) => number): void {
  const { led } = r.reads
  r.reads.led = []
  for (const { from, id, deadline } of led) {
    if (from !== r.id) continue
    r.markShared('read/leader-lost')
    const token = nextToken(r)
    const sentAt = Number.NEGATIVE_INFINITY
    r.reads.forwarded.set(token, { id, token, lease: false, deadline, sentAt })
  }
}

/**
 * Generates a random 53-bit read token, so that tokens do not repeat across restarts.
 *
 * @param isUsed Returns whether a pending read has the token.
 */
export function drawToken(random: Random, isUsed: (token: number) => boolean): number {
  let token = 0
  do token = random.uint32() * 0x200000 + random.below(0x200000)
  while (isUsed(token))
  return token
}
