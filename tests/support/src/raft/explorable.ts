// A second replica in the same state, and the state as canonical bytes: an exploration of every
// order of events needs both, to branch and to recognise a state.
import type { ByteWriter, ConsensusFactory } from '../../../../packages/core/src/index.ts'
import { RaftCore } from '../../../../packages/raft/src/core.ts'
import { raft } from '../../../../packages/raft/src/index.ts'
import type { RaftOptions } from '../../../../packages/raft/src/options.ts'
import { resolveOptions } from '../../../../packages/raft/src/options.ts'
import { recover } from '../../../../packages/raft/src/recover.ts'
import type { Progress } from '../../../../packages/raft/src/state/progress.ts'
import { matchesOf, RaftState, roundsOf } from '../../../../packages/raft/src/state/state.ts'
import type { RaftMessage } from '../../../../packages/raft/src/wire/messages.ts'

/** {@link raft}, with cores that an explorer can branch from. */
export function explorableRaft(options: RaftOptions = {}): ConsensusFactory<RaftMessage> {
  const resolved = resolveOptions(options)
  return { ...raft(options), create: (init) => new ExplorableRaftCore(recover(init, resolved)) }
}

class ExplorableRaftCore extends RaftCore {
  /** An independent copy; the randomness is shared. */
  clone(): ExplorableRaftCore {
    return new ExplorableRaftCore(cloneState(this.r))
  }

  /** Writes all that the replica's future depends on, in a canonical form. */
  fingerprint(writer: ByteWriter): void {
    writeFingerprint(writer, this.r)
  }
}

/**
 * An independent copy; the randomness is shared, and so is the outbox, which is empty between
 * steps. Made by the constructor, so that copies have the shape that all code is compiled for: an
 * exploration makes millions of them.
 */
function cloneState(r: RaftState): RaftState {
  const { id, limits, random, tracer, now, term, vote, initial, hasLostState } = r
  const { lostIndex, lostTerm, lacksCommands, commitIndex: commit } = r
  const context = { id, limits, random, tracer, now, appliedIndex: r.applied }
  const hard = { term, vote, initial, hasLostState, lostIndex, lostTerm, lacksCommands, commit }
  const copy = new RaftState(context, r.options, hard, r.log, r.configs, commit)
  const peers = r.peers.length === 0 ? r.peers : r.peers.map((p) => p.clone())
  return Object.assign(copy, r, {
    log: r.log.clone(),
    configs: r.configs.clone(),
    matchOf: matchesOf(copy),
    roundOf: roundsOf(copy),
    peers,
    progress: new Map(peers.map((p) => [p.id, p])),
    votes: new Map(r.votes),
    applyInflight: r.applyInflight.clone(),
    uncommitted: r.uncommitted.clone(),
    rounds: [...r.rounds],
    stamps: [...r.stamps],
    leaderlessAt: new Map(r.leaderlessAt),
    reads: r.reads.clone(),
    transfer: r.transfer === undefined ? undefined : { ...r.transfer },
    change: r.change === undefined ? undefined : { ...r.change },
    refill: r.refill === undefined ? undefined : { ...r.refill, reads: [...r.refill.reads] },
    failedFetch: { ...r.failedFetch },
    failover: { ...r.failover },
    demand: r.demand === undefined ? undefined : { ...r.demand },
  })
}

/**
 * Writes all that the replica's future depends on. Of times, only what they decide; of what storage
 * and driver hold anyway, nothing.
 */
function writeFingerprint(writer: ByteWriter, r: RaftState): void {
  writer.text(`${r.role} ${r.vote ?? ''} ${r.leader ?? ''}`)
  for (const value of [
    r.term,
    r.commitIndex,
    r.applying,
    r.applied,
    r.log.stableIndex,
    r.log.windowFirst,
    r.savedCommit,
    r.lostIndex,
    r.lostTerm,
    r.unreadableFrom ?? 0,
    r.seq - r.durableSeq,
    Math.max(0, r.voteSeq - r.durableSeq),
    Math.max(0, r.readmittedSeq - r.durableSeq),
    r.fetch?.snapshot.index ?? 0,
    r.failedFetch.times,
    r.failedElections,
    r.change?.id ?? 0,
    r.refill === undefined ? 0 : r.refill.installed + 1,
  ]) {
    writer.varint(value)
  }
  writer.uint8(
    flag(r.hasLostState, 0) |
      flag(r.hibernating, 1) |
      flag(r.transferring, 2) |
      flag(r.now < r.noVotesUntil, 3) |
      flag(r.now < r.heardAt + r.options.electionTimeoutMs, 4) |
      flag(r.now >= r.electionDeadline, 5) |
      flag(r.now < r.leaseUntil, 6) |
      flag(r.stalled, 7),
  )
  writer.uint8(
    flag(r.lacksCommands, 0) |
      flag(r.isFallback, 1) |
      flag(r.ledLast, 2) |
      flag(r.lostUndecided, 3) |
      flag(r.fetch?.term !== r.term && r.fetch?.declinedIn === r.term, 4),
  )
  writer.text(r.transfer === undefined ? '' : `${r.transfer.to} ${String(r.transfer.told)}`)
  writer.text([String(r.relaying), r.relayedBy ?? '', ...r.relays].join(' '))
  if (r.hasLostState || r.durableSeq < r.readmittedSeq) {
    writer.varint(r.incarnation)
    writer.varint(r.verified)
  }
  for (const run of r.log.runs()) {
    writer.varint(run.from)
    writer.varint(run.epoch)
  }
  for (const id of [...r.votes.keys()].sort()) writer.text(`${id} ${String(r.votes.get(id))}`)
  writeReads(writer, r)
  if (r.role === 'leader') writeLeader(writer, r)
}

function writeReads(writer: ByteWriter, r: RaftState): void {
  writer.varint(r.reads.led.length)
  for (const { from, id, index, round } of r.reads.led)
    writer.text(`${from} ${id} ${index} ${round}`)
  writer.varint(r.reads.forwarded.size)
  for (const { id, token } of r.reads.forwarded.values()) writer.text(`${id} ${token}`)
  for (const { id, index } of r.refill?.reads ?? []) writer.text(`${id} ${index}`)
}

function writeLeader(writer: ByteWriter, r: RaftState): void {
  writer.varint(r.termStart)
  writer.varint(r.appendId)
  writer.varint(r.round)
  writer.varint(r.confirmedRound)
  for (const p of r.peers) writeProgress(writer, r, p)
}

function writeProgress(writer: ByteWriter, r: RaftState, p: Progress): void {
  for (const value of [
    p.match,
    p.next,
    p.inflight.count,
    p.inflight.bytes,
    p.staleUpTo,
    p.answered,
    p.commitSent,
    p.round,
    p.offered,
    p.readmitIndex,
    p.readmitRound,
    p.incarnation,
    p.state.length,
  ]) {
    writer.varint(value)
  }
  writer.uint8(
    flag(p.probing, 0) |
      flag(p.hasLostState, 1) |
      flag(p.hibernating, 2) |
      flag(p.reading > 0, 3) |
      flag(r.now - p.movedAt >= r.options.heartbeatIntervalMs, 4) |
      flag(r.now - p.heardAt < r.options.electionTimeoutMs, 5) |
      flag(r.now - p.answeredAt < r.options.electionTimeoutMs, 6),
  )
}

function flag(set: boolean, bit: number): number {
  return set ? 1 << bit : 0
}
