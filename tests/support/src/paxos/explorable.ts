// A second replica in the same state, and the state as canonical bytes: an exploration of every
// order of events needs both, to branch and to recognise a state.
import type { ByteWriter, ConsensusFactory } from '../../../../packages/core/src/index.ts'
import { PaxosCore } from '../../../../packages/paxos/src/core.ts'
import { paxos } from '../../../../packages/paxos/src/index.ts'
import type { PaxosOptions } from '../../../../packages/paxos/src/options.ts'
import { resolveOptions } from '../../../../packages/paxos/src/options.ts'
import { recover } from '../../../../packages/paxos/src/recover.ts'
import type { AcceptorReport, Pulling } from '../../../../packages/paxos/src/state/pending.ts'
import type { Progress } from '../../../../packages/paxos/src/state/progress.ts'
import { PaxosState } from '../../../../packages/paxos/src/state/state.ts'
import type { PaxosMessage } from '../../../../packages/paxos/src/wire/messages.ts'

/**
 * {@link paxos}, with cores that an explorer can branch from.
 *
 * @param asks - whether replicas ask their peers before they prepare; if not, a few steps reach
 * every order of duelling proposers
 */
export function explorablePaxos(
  options: PaxosOptions = {},
  asks = true,
): ConsensusFactory<PaxosMessage> {
  const resolved = { ...resolveOptions(options), asks }
  return { ...paxos(options), create: (init) => new ExplorablePaxosCore(recover(init, resolved)) }
}

class ExplorablePaxosCore extends PaxosCore {
  /** An independent copy; the randomness is shared. */
  clone(): ExplorablePaxosCore {
    return new ExplorablePaxosCore(cloneState(this.r))
  }

  /** Writes all that the replica's future depends on, in a canonical form. */
  fingerprint(writer: ByteWriter): void {
    writeFingerprint(writer, this.r)
  }
}

// Fields whose values a copy may share, because they are never changed in place.
let sharedFields: readonly (keyof PaxosState)[] | undefined

// Made by the constructor, or copied below.
const ownFields: ReadonlySet<string> = new Set([
  'log',
  'configs',
  'out',
  'matchOf',
  'roundOf',
  'peers',
  'progress',
  'promises',
  'answers',
  'leaderlessAt',
  'pullReads',
  'applyInflight',
  'undecided',
  'rounds',
  'stamps',
  'reads',
  'inspections',
  'failover',
])

/**
 * An independent copy; the randomness is shared. Made by the constructor, so that copies have the
 * shape that all code is compiled for: an exploration makes millions of them.
 */
function cloneState(r: PaxosState): PaxosState {
  const { promised, accepted, decided, lostStateUpTo, floor, relearn, initial } = r
  const hard = { promised, accepted, decided, lostStateUpTo, floor, relearn, initial }
  const { id, limits, random, tracer, now, applied } = r
  const context = { id, limits, random, tracer, now, appliedIndex: applied }
  const copy = new PaxosState(context, r.options, hard, r.log.clone(), r.configs.clone(), decided)
  sharedFields ??= (Object.keys(r) as (keyof PaxosState)[]).filter((name) => !ownFields.has(name))
  for (const name of sharedFields) copy[name as 'now'] = r[name as 'now']
  for (const p of r.peers) {
    const own = p.clone()
    copy.peers.push(own)
    copy.progress.set(p.id, own)
  }
  fill(copy.promises, r.promises)
  fill(copy.answers, r.answers)
  fill(copy.leaderlessAt, r.leaderlessAt)
  fill(copy.pullReads, r.pullReads)
  copy.applyInflight.take(r.applyInflight)
  copy.undecided.take(r.undecided)
  copy.rounds.push(...r.rounds)
  copy.stamps.push(...r.stamps)
  copy.reads.take(r.reads)
  Object.assign(copy.failover, r.failover)
  if (r.demand !== undefined) copy.demand = { ...r.demand }
  copyInspections(copy, r)
  copyPending(copy, r)
  return copy
}

function fill<K, V>(to: Map<K, V>, from: ReadonlyMap<K, V>): void {
  if (from.size > 0) for (const [key, value] of from) to.set(key, value)
}

function copyInspections(copy: PaxosState, r: PaxosState): void {
  for (const [token, each] of r.inspections) {
    copy.inspections.set(token, { ...each, lengths: new Map(each.lengths) })
  }
}

function copyPending(copy: PaxosState, r: PaxosState): void {
  const { adoption, sync, transfer, pulling, refill, change } = r
  if (adoption !== undefined) copy.adoption = { ...adoption, entries: [...adoption.entries] }
  if (sync !== undefined) copy.sync = { ...sync, entries: [...sync.entries] }
  if (transfer !== undefined) copy.transfer = { ...transfer }
  if (pulling !== undefined) copy.pulling = clonePulling(pulling)
  if (refill !== undefined) copy.refill = { ...refill }
  if (change !== undefined) copy.change = { ...change, joiners: new Map(change.joiners) }
}

function clonePulling({ ranges, target, failed, up, backoffMs }: Pulling): Pulling {
  return {
    ranges: ranges.map((each) => ({ ...each, entries: [...each.entries] })),
    target,
    failed: new Set(failed),
    up: new Set(up),
    backoffMs,
  }
}

/**
 * Writes all that the replica's future depends on. Of times, only what they decide; of what storage
 * and driver hold anyway, nothing.
 */
function writeFingerprint(writer: ByteWriter, r: PaxosState): void {
  writer.text(`${r.role} ${r.leader ?? ''} ${r.grantedTo ?? ''}`)
  for (const value of [
    r.config,
    r.promised,
    r.accepted,
    r.lostStateUpTo,
    r.floor?.accepted ?? 0,
    r.floor?.length ?? 0,
    r.relearn?.decided ?? 0,
    r.relearn?.accepted ?? 0,
    r.relearn?.floor.length ?? 0,
    r.seen,
    r.decided,
    r.applying,
    r.applied,
    r.log.stableIndex,
    r.log.windowFirst,
    r.savedDecided,
    r.leftoverFrom ?? 0,
    r.seq - r.durableSeq,
    Math.max(0, r.promiseSeq - r.durableSeq),
    Math.max(0, r.acceptedSeq - r.durableSeq),
    Math.max(0, r.configCheckSeq - r.durableSeq),
    r.fetch?.snapshot.index ?? 0,
    r.fetch?.leader === undefined ? 0 : 1,
    r.askRound,
    r.asking ? r.firstAskRound : 0,
    r.deferredRounds,
    r.timeouts,
  ]) {
    writer.varint(value)
  }
  writer.uint8(
    flag(r.hibernating, 0) |
      flag(r.transferring, 1) |
      flag(r.now < r.startupGrantUntil, 2) |
      flag(r.now < r.grantedUntil, 3) |
      flag(r.now < r.leaderAliveUntil, 4) |
      flag(r.now >= r.actAt, 5) |
      flag(r.now < r.leaseUntil, 6) |
      flag(r.stalled, 7),
  )
  writer.uint8(
    flag(r.asking, 0) |
      flag(r.awaitsSuccessor, 1) |
      flag(r.now >= r.resendAt, 2) |
      flag(r.now >= r.prepareDeadline, 3) |
      flag(r.now >= r.retryReadsAt, 4) |
      flag(r.now >= r.retryInspectionsAt, 5) |
      flag(r.now < r.yieldsUntil, 6),
  )
  for (const run of r.log.runs()) {
    writer.varint(run.from)
    writer.varint(run.epoch)
  }
  writePending(writer, r)
  writeReads(writer, r)
  if (r.role === 'leader') writeLeader(writer, r)
}

function writePending(writer: ByteWriter, r: PaxosState): void {
  const { adoption, sync, change, transfer, pulling, refill, configCheck } = r
  if (configCheck !== undefined) writer.text(`${configCheck.config} ${configCheck.index ?? ''}`)
  for (const id of [...r.promises.keys()].sort()) {
    const { accepted, length, decided, blank, floor } = r.promises.get(id) as AcceptorReport
    const lost = floor === undefined ? '' : `${floor.accepted} ${floor.length}`
    writer.text(`${id} ${accepted} ${length} ${decided} ${String(blank)} ${lost}`)
  }
  for (const id of [...r.answers.keys()].sort()) {
    const answer = r.answers.get(id)
    writer.text(`${id} ${String(answer?.happy)} ${answer?.priority}`)
  }
  writer.text(
    adoption === undefined
      ? ''
      : `${adoption.from} ${adoption.next} ${adoption.last} ${adoption.entries.length}`,
  )
  writer.text(sync === undefined ? '' : `${sync.first} ${sync.entries.length}`)
  writer.text(change === undefined ? '' : `${change.id ?? ''} ${change.stage}`)
  for (const [id, { decided, answeredAt }] of change?.joiners ?? []) {
    const isSilent = r.now - answeredAt >= r.options.electionTimeoutMs
    writer.text(`${id} ${decided}${isSilent ? ' silent' : ''}`)
  }
  writer.text(transfer === undefined ? '' : `${transfer.to} ${String(transfer.told)}`)
  writer.varint(pulling?.target ?? 0)
  for (const { next, last, from, entries } of pulling?.ranges ?? []) {
    writer.text(`${next} ${last} ${from ?? ''} ${entries.length}`)
  }
  for (const id of [...(pulling?.failed ?? [])].sort()) writer.text(id)
  if (refill !== undefined) {
    const { id, after, asked, installed } = refill
    writer.text(`${id} ${after} ${asked} ${installed}`)
  }
}

function writeReads(writer: ByteWriter, r: PaxosState): void {
  writer.varint(r.reads.led.length)
  for (const { from, id, index, round } of r.reads.led) {
    writer.text(`${from} ${id} ${index} ${round}`)
  }
  writer.varint(r.reads.forwarded.size)
  for (const { id, token } of r.reads.forwarded.values()) writer.text(`${id} ${token}`)
  for (const { id, lengths } of r.inspections.values()) {
    writer.text(`${id} ${[...lengths].map((each) => each.join()).join(' ')}`)
  }
}

function writeLeader(writer: ByteWriter, r: PaxosState): void {
  writer.varint(r.adopted)
  writer.varint(r.syncIndex)
  writer.varint(r.round)
  writer.varint(r.confirmedRound)
  for (const p of r.peers) writeProgress(writer, r, p)
}

function writeProgress(writer: ByteWriter, r: PaxosState, p: Progress): void {
  for (const value of [
    p.match,
    p.next,
    p.gapAt + 1,
    p.isResending ? p.resentRound + 1 : 0,
    p.inflight.count,
    p.inflight.bytes,
    p.decidedSent,
    p.decided,
    p.round,
    p.lostStateRound + 1,
    p.state.length,
  ]) {
    writer.varint(value)
  }
  writer.uint8(
    flag(p.isSynced, 0) |
      flag(p.hasLostState, 1) |
      flag(p.briefed, 6) |
      flag(p.hibernating, 2) |
      flag(p.reading > 0, 3) |
      flag(r.now - p.movedAt >= r.options.heartbeatIntervalMs, 4) |
      flag(r.now - p.heardAt < r.options.electionTimeoutMs, 5) |
      flag(r.now - p.answeredAt < r.options.electionTimeoutMs, 7),
  )
}

function flag(set: boolean, bit: number): number {
  return set ? 1 << bit : 0
}
