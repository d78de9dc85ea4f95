// Handles backup and restore requests on one replica of a custom store. For a backup, the replica
// streams its snapshot. A restore consists of steps that upload the backup page by page and then
// switch to it. The replica proposes each step as a log entry.
import { QuorateError } from '@quorate/core'
import type { NodeId, Replica } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { inTurns } from '@quorate/runtime/internal'
import type { ProgramReplica } from '@quorate/runtime/internal'
import { PAGE_BYTES } from '../backup/records.ts'
import { toJson } from '../protocol/sections.ts'
import { decodeWithData } from '../protocol/admin.ts'
import { isSectionRequest } from '../protocol/request-checks.ts'
import type { SectionRequest } from '../protocol/sections.ts'
import { SectionServer } from '../backup/section-server.ts'
import type { WhileServing } from './reshard/shard-handover.ts'
import { sliced } from './restorable-machine.ts'
import type { RestorableMachine, RestoreStep } from './restorable-machine.ts'
import { TAGS, taggedText } from './tags.ts'

/** The body of a request that has the tag `TAGS.backup`. */
export type ShardBackupRequest =
  | SectionRequest
  | RestoreStep
  | { readonly op: 'describe' }
  /** Responds once no command that began before the store was closed can still take effect. */
  | { readonly op: 'settle'; readonly pass: number }

/**
 * The response to a `describe` request. The description includes the effects of all commands that
 * have been acknowledged.
 */
export interface ShardDescription {
  readonly host: NodeId
  readonly hasData: boolean
  /** The size of the shard's state as the quota counts it, in bytes. */
  readonly bytes?: number | undefined
  /**
   * The store version that the state belongs to. It is absent if the shard still writes snapshots
   * of format 1, which record no version.
   */
  readonly version?: number | undefined
  /** Whether the state includes the tables of idempotency keys and per-user byte counts. */
  readonly hasCallers?: boolean | undefined
  /** A host of release 0.8.0 refuses to restore a backup without this field. */
  readonly readsFormat2?: true
}

/**
 * Creates the handler for the backup and restore requests of one replica.
 *
 * @param checkCopy - checks the disk space for a restored state of the given size. Rejects if a
 *   replica lacks the space to store that state on disk beside its current state.
 */
export function shardBackup(
  host: Host,
  replica: Replica,
  machine: RestorableMachine,
  program: ProgramReplica,
  checkCopy: (bytes: number) => Promise<void>,
  checkPass: (pass: number | undefined) => void,
): {
  answer(tagged: Uint8Array, timeoutMs: number, whileServing: WhileServing): Promise<Uint8Array>
  close(): void
} {
  const refuse = (): Promise<never> =>
    Promise.reject(new QuorateError('NOT_SUPPORTED', 'a shard is restored through its log'))
  const server = new SectionServer(host, (name) => ({
    name,
    async *export(options) {
      // Catch up with the leader. A backup begins with a `describe` request, which also catches up,
      // but the replica may have restarted since that request.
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
    if (request.op === 'settle') return settle(request.pass, timeoutMs)
    if (request.op === 'stage') stagedBytes = (request.page === 0 ? 0 : stagedBytes) + tagged.length
    // Check the disk space before proposing the step. Once the entry is committed, the replicas
    // must apply it, and a replica whose disk fills up would stop.
    if (request.op === 'commit') await checkCopy(stagedBytes)
    checkPass(request.pass)
    return replica.propose(tagged, { timeoutMs })
  }
  async function settle(pass: number, timeoutMs: number): Promise<Uint8Array> {
    checkPass(pass)
    // The executor refuses this request once its running batch has ended.
    await program.submit([], { timeoutMs }).catch(() => {})
    // No comparison uses this mark, so it has no effect but to follow all earlier entries.
    return replica.propose(taggedText([TAGS.mark], 'restore'), { timeoutMs })
  }
  async function describe(timeoutMs: number): Promise<Uint8Array> {
    await replica.readBarrier('quorum', { timeoutMs })
    return toJson({
      host: replica.id,
      hasData: machine.hasData,
      bytes: program.machine.tree.bytes,
      version: program.machine.ledger?.version,
      hasCallers: program.machine.callers.exist,
      readsFormat2: true,
    } satisfies ShardDescription)
  }
  return { answer, close: () => server.close() }
}
