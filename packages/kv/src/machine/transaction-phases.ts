// Applies the phases of two-phase commit (ADR 64) to the keys and the transaction table of a shard.
import { kvLimits } from '../limits.ts'
import type { Change } from './change.ts'
import type { SessionStep, TransactionBody } from './command.ts'
import { footprintOf } from './footprint.ts'
import type { Footprint } from './footprint.ts'
import { holds as isInRange } from './key-range.ts'
import type { KeyRange } from './key-range.ts'
import type { Keyspace, StagedBranch } from './keyspace.ts'
import type { Outcome, Phase } from './phase.ts'
import { errorResult, phaseResult } from './result.ts'
import { valueLength } from './stored.ts'
import { hasWrites } from './transaction-table.ts'
import type { StagedWrites, TransactionTable } from './transaction-table.ts'

// Part of the replicated format. At these limits a shard rejects new transactions, and their callers retry.
const PREPARED_MAX = 1_024
const PREPARED_BYTES_MAX = 16_777_216
const DECISIONS_MAX = 65_536
const RECOVERED_MAX = 1_024

/** A shard while it applies one command. */
export interface PhaseContext {
  readonly keys: Keyspace
  /** The keys that the shard serves. */
  readonly range: KeyRange | undefined
  readonly table: TransactionTable
  readonly revision: number
  readonly timeMs: number
  readonly epoch: number
  readonly changes: Change[]
  /** The log time until which the ranges of the command stay as they were scanned; 0: they have changed. */
  readonly rangesUntilMs: number
}

type Part = TransactionBody & SessionStep
type Of<Type extends Phase['type']> = Phase & { readonly type: Type }

/** Applies a phase and returns its result. */
export function applyPhase(shard: PhaseContext, part: Part, phase: Phase): Uint8Array {
  const { table, revision } = shard
  table.isUsed = true
  switch (phase.type) {
    case 'reject':
      return phaseResult(revision, 'rejected')
    case 'abort':
      return phaseResult(revision, abort(shard, phase))
    case 'forget':
      for (const id of phase.ids) forget(table, id)
      return phaseResult(revision, 'success')
    case 'resolve':
    case 'recover':
      return resolve(shard, part.session, phase)
    default: {
      const locks = footprintOf(part)
      if (table.blocks(locks, shard.timeMs)) return phaseResult(revision, 'rejected')
      const holds = shard.rangesUntilMs > 0 && shard.keys.satisfies(part.comparisons)
      if (phase.type === 'prepare') return prepare(shard, part, phase, locks, holds)
      return decide(shard, part, phase, holds)
    }
  }
}

function prepare(
  shard: PhaseContext,
  part: Part,
  phase: Of<'prepare'>,
  locks: Footprint,
  holds: boolean,
): Uint8Array {
  const { keys, table, revision, timeMs } = shard
  if (!holds && phase.otherwise === 'abort') return phaseResult(revision, 'abort')
  const isFull = table.prepared.size >= PREPARED_MAX || table.bytes >= PREPARED_BYTES_MAX
  if (isFull || table.prepared.has(phase.id)) return phaseResult(revision, 'rejected')
  const success = keys.stage(part.success, revision, timeMs)
  const failure = keys.stage(part.failure, revision, timeMs)
  // A short command can touch gigabytes of values.
  let bytes = 0
  for (const { writes } of [success, failure])
    for (const stored of writes.values()) bytes += valueLength(stored)
  if (bytes > kvLimits.transactionBytesMax) {
    const message = `a transaction across shards must touch at most ${kvLimits.transactionBytesMax} bytes of a shard, got ${bytes}; split it`
    return errorResult('LIMIT_EXCEEDED', message, shard.epoch)
  }
  let expiresMs = shard.rangesUntilMs
  for (const [key, isExclusive] of locks.keys) {
    if (!isExclusive) expiresMs = Math.min(expiresMs, keys.get(key)?.expiresMs || expiresMs)
  }
  const { primary, since, graceMs } = phase
  const prepared = {
    session: part.session,
    primary,
    since,
    graceMs,
    expiresMs,
    locks,
    success: retained(success),
    failure: retained(failure),
  }
  table.add(phase.id, prepared)
  if (hasWrites(prepared)) table.steps++
  return phaseResult(revision, 'prepared', holds, [success, failure])
}

/** Reads values that are on disk: their records are deleted if the key expires. */
function retained({ writes }: StagedBranch): StagedWrites {
  return [...writes].map(([key, stored]) => [
    key,
    stored && { value: stored.value, expiresMs: stored.expiresMs },
  ])
}

function decide(
  shard: PhaseContext,
  part: Part,
  phase: Of<'decide' | 'commit'>,
  holds: boolean,
): Uint8Array {
  const { keys, table, revision } = shard
  let outcome: Outcome = holds ? 'success' : 'failure'
  if (phase.type === 'decide') {
    const mayBeAborted = table.decisions.has(phase.id) || phase.since < table.floor
    if (mayBeAborted || table.decisions.size >= DECISIONS_MAX)
      return phaseResult(revision, 'rejected')
    outcome = holds ? phase.ifHolds : phase.otherwise
  }
  if (outcome === 'abort') return phaseResult(revision, outcome, holds)
  const branch = keys.stage(part[outcome], revision, shard.timeMs)
  if (branch.error !== undefined) return phaseResult(revision, 'abort', holds, [branch])
  keys.write(branch.writes, revision, shard.changes)
  if (phase.type === 'decide' && phase.participants.length > 0) {
    table.decisions.set(phase.id, { outcome, since: phase.since, participants: phase.participants })
    table.steps++
  }
  return phaseResult(revision, outcome, holds, [branch])
}

/** The result has the revision of the writes, or the status `abort` if none are known. */
function resolve(
  shard: PhaseContext,
  session: number,
  { type, id, outcome }: Of<'resolve' | 'recover'>,
): Uint8Array {
  const { keys, table, revision, timeMs } = shard
  const part = table.prepared.get(id)
  if (part === undefined) {
    const written = table.recovered.get(id)
    return written === undefined ? phaseResult(revision, 'abort') : phaseResult(written, outcome)
  }
  // A session belongs to one user, who must not end the transactions of others.
  if (type === 'resolve' && session !== part.session) return phaseResult(revision, 'rejected')
  table.remove(id, part)
  if (outcome === 'abort') return phaseResult(revision, outcome)
  // A recovery from quorum loss can take locked keys from a shard.
  const served = part[outcome].filter(([key]) => isInRange(shard.range, key))
  // Only a later log time removes keys, so a TTL that has run out meanwhile ends with the next one.
  const writes = served.map(
    ([key, staged]) =>
      [
        key,
        staged && {
          value: staged.value,
          version: revision,
          expiresMs: staged.expiresMs && Math.max(staged.expiresMs, timeMs + 1),
        },
      ] as const,
  )
  keys.write(writes, revision, shard.changes)
  if (type === 'recover' && table.recovered.set(id, revision).size > RECOVERED_MAX) {
    const [oldest] = table.recovered.keys()
    table.recovered.delete(oldest as string)
  }
  return phaseResult(revision, outcome)
}

function abort({ table, revision }: PhaseContext, { id, since }: Of<'abort'>): Outcome {
  const decision = table.decisions.get(id)
  if (decision !== undefined) return decision.outcome
  // A floor above the revision would reject every transaction.
  table.decisions.set(id, { outcome: 'abort', since: Math.min(since, revision), participants: [] })
  if (table.decisions.size > DECISIONS_MAX) forget(table, id)
  return 'abort'
}

function forget(table: TransactionTable, id: string): void {
  const decision = table.decisions.get(id)
  if (decision?.outcome === 'abort') table.floor = Math.max(table.floor, decision.since + 1)
  table.decisions.delete(id)
}
