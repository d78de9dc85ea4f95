// The progress of a custom store's migration and index builds, over its replicas on one host.
import type { ProgramReplica } from '@quorate/runtime/internal'
import type { OperationStatus } from '../api/status.ts'
import { subjectOf } from '../protocol/reshard.ts'
import type { StoreSpec } from './spec.ts'

/** @param running - the open replicas of the store */
export function storeOperations(
  { name, program: { version, indexes = {} } }: StoreSpec,
  running: readonly ProgramReplica[],
): readonly OperationStatus[] {
  const serving = running.filter(({ machine }) => machine.handover === undefined)
  const subject = subjectOf(name)
  return [
    ...migrationOf(serving, version).map((step) => ({
      kind: 'migration' as const,
      subject,
      ...step,
    })),
    ...Object.entries(indexes).flatMap(([index, fields]) =>
      buildOf(serving, fields).map((step) => ({
        kind: 'index' as const,
        subject: `index ${JSON.stringify(index)} of ${subject}`,
        ...step,
      })),
    ),
  ]
}

type Step = Pick<OperationStatus, 'step' | 'progress'>

/** The share of all records that are done, given the share of each replica. */
function progressOf(
  replicas: readonly ProgramReplica[],
  shareOf: (replica: ProgramReplica) => number,
): number {
  let [done, total] = [0, 0]
  for (const replica of replicas) {
    const { size } = replica.machine.records
    done += size * shareOf(replica)
    total += size
  }
  return done / Math.max(1, total)
}

/** A shard tries the migration on all its records, takes the new version, and then migrates the records. */
function migrationOf(replicas: readonly ProgramReplica[], version: number): Step[] {
  // All replicas of the host share one trial.
  const trial = replicas.find(({ trialProgress }) => trialProgress !== undefined)?.trialProgress
  if (trial !== undefined)
    return [{ step: 'trial', progress: Math.min(1, trial.done / Math.max(1, trial.total)) }]
  const isBehind = ({ machine }: ProgramReplica): boolean => machine.version < version
  const left = ({ machine: { records, version: own } }: ProgramReplica): number =>
    records.countBehind(own) - records.failed.size
  if (!replicas.some((replica) => left(replica) > 0)) return []
  const migrated = (replica: ProgramReplica): number =>
    isBehind(replica) ? 0 : 1 - left(replica) / Math.max(1, replica.machine.records.size)
  return [{ step: 'migrating', progress: progressOf(replicas, migrated) }]
}

function buildOf(replicas: readonly ProgramReplica[], fields: readonly string[]): Step[] {
  const built = ({ machine }: ProgramReplica): number => machine.records.indexes.sizeOf(fields)[2]
  if (replicas.every((replica) => built(replica) === 1)) return []
  const [cause] = replicas.flatMap(({ machine }) => machine.records.indexes.waitsFor ?? [])
  const step = cause === undefined ? 'building' : `waiting for ${cause}`
  return [{ step, progress: progressOf(replicas, built) }]
}
