// The backup requests to one replica of a custom store: it streams its snapshot, and proposes the steps of a restore.
import { QuorateError } from '@quorate/core'
import type { NodeId, Replica } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { inTurns } from '@quorate/runtime/internal'
import type { ProgramReplica } from '@quorate/runtime/internal'
import { PAGE_BYTES } from '../backup/records.ts'
import { isSectionRequest, toJson } from '../backup/section-protocol.ts'
import { decodeWithData } from '../protocol/admin.ts'
import type { SectionRequest } from '../backup/section-protocol.ts'
import { SectionServer } from '../backup/section-server.ts'
import type { WhileServing } from './reshard/shard-handover.ts'
import { sliced } from './restorable-machine.ts'
import type { RestorableMachine, RestoreStep } from './restorable-machine.ts'

/** A request with the backup tag. */
export type ShardBackupRequest = SectionRequest | RestoreStep | { readonly op: 'describe' }

/** The response to `describe`, from a replica that has applied all acknowledged commands. */
export interface ShardDescription {
  readonly host: NodeId
  readonly hasData: boolean
  /** The bytes that count against the quota. */
  readonly bytes?: number | undefined
  /** The version of the state, if its snapshot has format 2. */
  readonly version?: number | undefined
  /** Whether the snapshot has the caller tables: idempotency keys and per-user byte counts. */
  readonly hasCallers?: boolean | undefined
  /** Whether all hosts read snapshots of format 2. */
  readonly readsFormat2?: boolean | undefined
}

/**
 * Answers the backup requests of one replica.
 *
 * @param checkCopy - throws unless the replicas on disk have room for a state of this size beside their current one
 */
export function shardBackup(
  host: Host,
  replica: Replica,
  machine: RestorableMachine,
  program: ProgramReplica,
  checkCopy: (bytes: number) => Promise<void>,
): {
  answer(tagged: Uint8Array, timeoutMs: number, whileServing: WhileServing): Promise<Uint8Array>
  close(): void
} {
  const refuse = (): Promise<never> =>
    Promise.reject(new QuorateError('NOT_SUPPORTED', 'a shard is restored through its log'))
  const server = new SectionServer(host, (name) => ({
    name,
    async *export(options) {
      // The replica may have restarted since `describe`.
      await replica.readBarrier('quorum', options)
      while (program.machine.applying !== undefined) await program.machine.applying
      const records = program.machine.records.size
      yield* sliced(inTurns(host.clock, program.machine.snapshot()), PAGE_BYTES)
      return { counts: { records } }
    },
    check: refuse,
    import: refuse,
  }))
  let stagedBytes = 0
  async function answer(
    tagged: Uint8Array,
    timeoutMs: number,
    whileServing: WhileServing,
  ): Promise<Uint8Array> {
    const request = decodeWithData(tagged.subarray(1)) as ShardBackupRequest
    if (isSectionRequest(request)) return server.answer(request)
    if (request.op === 'describe') return whileServing(describe(timeoutMs))
    if (request.op === 'stage') stagedBytes = (request.page === 0 ? 0 : stagedBytes) + tagged.length
    // Check the disk space before proposing. A committed entry cannot be refused, and a full disk would stop its replicas.
    if (request.op === 'commit') await checkCopy(stagedBytes)
    return replica.propose(tagged, { timeoutMs })
  }
  async function describe(timeoutMs: number): Promise<Uint8Array> {
    await replica.readBarrier('quorum', { timeoutMs })
    return toJson({
      host: replica.id,
      hasData: machine.hasData,
      bytes: program.machine.tree.bytes,
      version: program.machine.ledger?.version,
      hasCallers: program.machine.callers.exist,
      readsFormat2: (await program.blockingHost()) === undefined,
    } satisfies ShardDescription)
  }
  return { answer, close: () => server.close() }
}
