// Requests between the replicas of a program (the application's commands, queries and initial
// state). These requests include the "survey", in which one replica asks all members of its group
// which version of the program they run.
import { ByteWriter, QuorateError, abortError, membersOf } from '@quorate/core'
import type { CallOptions, NodeId } from '@quorate/core'
import type { Host } from '../../api/host.ts'
import { failureOf } from '../../rpc/frame.ts'
import type { LeaderCallOptions } from '../../rpc/silent-leaders.ts'
import { answered, ignore, timeoutOf } from '../../time/waiting.ts'
import type { WaitEnds } from '../../time/waiting.ts'
import type { ProgramContext } from './context.ts'
import { parse } from '../calls/messages.ts'

const SURVEY: CallOptions = { timeoutMs: 1_000 }
/**
 * Each of these error codes means that the contacted replica has not run the request. Another
 * replica may be able to serve the request.
 */
const REPLICA_FAILURES: ReadonlySet<string> = new Set([
  'CLOSED',
  'NOT_LEADER',
  'STATE_MACHINE_FAILED',
  'STORAGE_CORRUPT',
  'STORAGE_FAILED',
])

/**
 * The request types. The first byte of a request is its type. Commands go to the leader as
 * `submit`. If the leader cannot run them itself, it forwards them to another host as `execute`.
 */
export const PEER_REQUESTS = {
  report: 0,
  submit: 1,
  execute: 2,
  query: 3,
  keep: 4,
  each: 5,
  entries: 6,
  listed: 7,
} as const

/** A member's response to the survey. */
export interface Report {
  readonly version: number
  /** The names of the tasks that the member implements. */
  readonly tasks?: readonly string[] | undefined
  /** Whether the member's host is still catching up with its logs, as after a restart. */
  readonly isBehind?: boolean | undefined
  /**
   * An older version that replaces `version` when the group decides whether to migrate. It is set
   * until the member has passed its trial, a dry run of the migration on copies of its records.
   */
  readonly heldAt?: number | undefined
  /** The error of the member's migration, if the migration has failed. */
  readonly failure?: string | undefined
}

/** The reports of the members that have responded. */
export type Survey = ReadonlyMap<NodeId, Report>

/** Sends a request to another replica, without retries. */
export async function askPeer(
  { host, ask, replica }: ProgramContext,
  to: NodeId,
  type: keyof typeof PEER_REQUESTS,
  body: Uint8Array,
  options: CallOptions,
): Promise<Uint8Array> {
  if (!host.reachable(to)) throw new QuorateError('UNAVAILABLE', `host ${to} is unreachable`)
  const writer = new ByteWriter(body.length + 16)
  writer.uint8(PEER_REQUESTS[type])
  writer.varint(Math.min(Math.ceil(timeoutOf(options)), Number.MAX_SAFE_INTEGER))
  writer.raw(body)
  const how: LeaderCallOptions =
    type === 'submit' ? { leaderOf: { group: replica.group }, ...options } : options
  try {
    return await ask(to, writer.finish(), how)
  } catch (cause) {
    throw failureOn(to, cause)
  }
}

/**
 * Runs `work` on this host, with the timeout and error behavior of {@link askPeer}. After a timeout
 * or abort, `work` may still be running, because nothing stops it. The returned promise then
 * rejects with `OUTCOME_UNKNOWN`.
 */
export function askHere<T>(
  { id, clock }: Pick<Host, 'id' | 'clock'>,
  options: CallOptions,
  work: (options: CallOptions) => Promise<T>,
): Promise<T> {
  if (options.signal?.aborted === true)
    return Promise.reject(abortError(options.signal, 'the call'))
  const unknown = (why: string, cause?: unknown): QuorateError =>
    new QuorateError('OUTCOME_UNKNOWN', `the request to host ${id} ${why}`, { cause })
  const ends: WaitEnds = {
    late: (timeoutMs) => unknown(`had no answer in ${Math.round(timeoutMs)} ms`),
    aborted: (cause) => unknown('was aborted', cause),
    settled: ignore,
  }
  return answered<T>(clock, options, ends, ({ resolve, reject }) => {
    work({ timeoutMs: options.timeoutMs }).then(resolve, (cause: unknown) =>
      reject(failureOn(id, cause)),
    )
  })
}

function failureOn(host: NodeId, error: unknown): QuorateError {
  const cause = failureOf(error)
  if (!REPLICA_FAILURES.has(cause.code)) return cause
  return new QuorateError('UNAVAILABLE', `host ${host}: ${cause.message}`, { cause })
}

/**
 * Asks all members of the group, including this host, for their reports.
 *
 * @param isEnough - if this function returns true for a report, the survey ends at once with only
 *   that report, and does not wait for slower members
 */
export async function surveyMembers(
  context: ProgramContext,
  isEnough?: (report: Report) => boolean,
): Promise<Survey> {
  const members = membersOf(context.replica.consensus().membership)
  return new Promise((resolve, reject) => {
    const reports = members.map((id) =>
      askPeer(context, id, 'report', new Uint8Array(0), SURVEY).then(
        (bytes) => {
          const entry = [id, parse<Report>(bytes)] as const
          if (isEnough?.(entry[1]) === true) resolve(new Map([entry]))
          return [entry]
        },
        () => [],
      ),
    )
    Promise.all(reports).then((all) => resolve(new Map(all.flat())), reject)
  })
}

/**
 * Returns the highest version that a majority of the voters has reached. A voter that has not
 * responded counts as running the version `assumed`.
 */
export function majorityVersion(
  { replica }: ProgramContext,
  survey: Survey,
  assumed: number = 0,
): number {
  const versions = replica
    .consensus()
    .membership.voters.map((id) => survey.get(id)?.version ?? assumed)
  return versions.sort((a, b) => b - a)[versions.length >> 1] ?? 0
}

/**
 * Returns the highest version that the state may be migrated to. A majority of the voters must run
 * that version or a later version, and each voter in that majority must have passed its trial (see
 * `Report.heldAt`).
 */
export function approvedVersion(context: ProgramContext, survey: Survey): number {
  const approved = [...survey].map(
    ([id, { heldAt, version }]) => [id, { version: heldAt ?? version }] as const,
  )
  return majorityVersion(context, new Map(approved))
}

/**
 * Returns the error to throw when no member runs the version of the state. The error is the
 * retryable `UNAVAILABLE` if waiting for a member or a migration may help, and otherwise
 * `NOT_SUPPORTED`.
 */
export function noHostError(
  context: ProgramContext,
  survey: Survey,
  version: number,
): QuorateError {
  const reports = [...survey.values()]
  const [failed] = [...survey].find(([, report]) => report.failure !== undefined) ?? []
  // Leave out the migration's own error message. That message can quote the state, and the caller
  // might have no permission to read the state.
  const failure =
    failed &&
    `records can be corrected only once you roll a host back: its migration has failed, and the log of host ${failed} has the cause`
  const isRollback = reports.every((report) => report.version < version)
  const running = [...survey].map(([id, report]) => `${id} runs ${report.version}`).join(', ')
  const remedy = isRollback
    ? `a migrated store cannot be rolled back: deploy version ${version} or later`
    : 'it is migrated once a majority of its voters runs the new version, and has tried its migration'
  const hasAll = survey.size === membersOf(context.replica.consensus().membership).length
  return new QuorateError(
    hasAll && (isRollback || failure !== undefined) ? 'NOT_SUPPORTED' : 'UNAVAILABLE',
    `${context.name} has version ${version}, but ${running || 'no member responds'}; ${failure ?? remedy}`,
  )
}
