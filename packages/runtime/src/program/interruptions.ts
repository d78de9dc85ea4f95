// The replicated record of slow calls and timers whose host has failed while running them. One failure must not lose a
// nightly job, so the function runs once more. The function may also have caused the failure, so there is no third run.
//
// The record shares the reserved timer of `failed-timers.ts`, which hosts of release 0.3.0 replicate too.
import type { Change } from '../json/changes.ts'
import type { Subject } from './claims.ts'
import { keyOf } from './permits.ts'
import { FAILURES_ID } from './timers.ts'
import type { StoredTimers } from './timers.ts'

/** Each entry takes the failure of a host, so older entries belong to functions that have long ended. */
const INTERRUPTIONS_MAX = 32

/** Whether an earlier run of this call or timer was interrupted. */
export function wasInterrupted(timers: StoredTimers, subject: Subject): boolean {
  return interruptionsIn(timers).includes(idOf(subject))
}

/** The change that records an interruption. */
export function interruptionChange(timers: StoredTimers, subject: Subject): Change {
  const interrupted = [...interruptionsIn(timers), idOf(subject)].slice(-INTERRUPTIONS_MAX)
  const empty = { at: Number.MAX_SAFE_INTEGER, name: '', args: [], failures: {} }
  return ['set', ['timers'], FAILURES_ID, { ...empty, ...timers[FAILURES_ID], interrupted }]
}

function interruptionsIn(timers: StoredTimers): readonly string[] {
  return (timers[FAILURES_ID] as { readonly interrupted?: string[] } | undefined)?.interrupted ?? []
}

/** The retries of a call differ in `floor`. The runs of a repeating timer differ in `at`, so each has its own second chance. */
function idOf(subject: Subject): string {
  return keyOf(JSON.stringify({ ...subject, floor: undefined }))
}
