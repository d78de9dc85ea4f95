// Jobs that run once in each period: a lock keeps two processes from running one at a time, and a record of
// the last finished period from running it again.
import { QuorateError, decodeUtf8 } from '@quorate/core'
import { checkInteger, sleep } from '@quorate/core/internal'
import type { BasicKv } from '../kv-view.ts'
import { mayPass } from './failures.ts'
import type { KeptKey, KeptKeyContext } from './kept-key.ts'

/** Shortest period. */
const PERIOD_MIN_MS = 1_000
/** Another attempt to record the end of a job follows so much later. */
const RETRY_MS = 100

/** The last period for which a job has ended. */
interface Finished {
  /** The period's number since 1970. */
  readonly period: number
  /** The length of that period; a stored record without it has the length that the caller gives. */
  readonly periodMs?: number
  /** The fencing token of the run. */
  readonly fence: number
}

export interface PeriodJob {
  /** The key of the record. */
  readonly key: string
  readonly periodMs: number
  /** The number of the period. */
  readonly period: number
  /** The lifetime of its lock, in milliseconds. */
  readonly lockTtlMs: number
}

/** Throws unless a period may be so long. */
export function checkPeriod(periodMs: number): void {
  checkInteger('periodMs', periodMs, PERIOD_MIN_MS)
}

type Records = Pick<BasicKv, 'get' | 'compareAndSet'>

/** Whether a job has ended for its period, or a later one. */
export async function hasEnded(
  store: Records,
  job: PeriodJob,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const entry = await store.get(job.key, { signal })
  return entry !== undefined && covers(readFinished(entry.value), job)
}

/** Compares the times at which periods begin, since a program may change their length. */
function covers(finished: Finished, { period, periodMs }: PeriodJob): boolean {
  return finished.period * (finished.periodMs ?? periodMs) >= period * periodMs
}

/** A name that is no longer used leaves nothing behind. Callers that wait for the lock to expire must still find it. */
function recordTtlMs({ periodMs, lockTtlMs }: PeriodJob): number {
  return Math.min(Number.MAX_SAFE_INTEGER, 2 * Math.max(periodMs, lockTtlMs))
}

/**
 * What a run counts for that begins at a time of the wall clock: the period of the call, or the current one if the
 * record of the former may have expired.
 */
export function jobAt(job: PeriodJob, wallMs: number): PeriodJob {
  const isOutdated = wallMs - job.period * job.periodMs >= recordTtlMs(job)
  return isOutdated ? { ...job, period: Math.floor(wallMs / job.periodMs) } : job
}

/**
 * Records that a job has ended, unless a later run was faster. What was run must not run again: failures that
 * may pass are no reason to give up, as long as the lock keeps others from it.
 */
export async function recordEnd(
  { store, clock }: { readonly store: Records; readonly clock: KeptKeyContext['clock'] },
  job: PeriodJob,
  lock: Pick<KeptKey, 'fence' | 'signal'>,
): Promise<void> {
  const { key, periodMs, period } = job
  const { fence, signal } = lock
  const value = JSON.stringify({ period, periodMs, fence } satisfies Finished)
  const ttlMs = recordTtlMs(job)
  for (;;) {
    try {
      const before = await store.get(key, { signal })
      if (before !== undefined && covers(readFinished(before.value), job)) return
      const expected = { version: before?.version ?? 0 }
      if ((await store.compareAndSet(key, expected, value, { ttlMs, signal })).swapped) return
    } catch (error) {
      if (lock.signal.aborted || !mayPass(error)) throw error
      await sleep(clock, RETRY_MS, signal)
    }
  }
}

function readFinished(value: Uint8Array): Finished {
  try {
    const record = JSON.parse(decodeUtf8(value)) as Partial<Finished>
    if (Number.isSafeInteger(record.period)) return record as Finished
  } catch {
    // Reported below.
  }
  const message =
    'the record of a job is malformed: keys that begin with "quorate." are reserved; delete it'
  throw new QuorateError('MALFORMED', message)
}
