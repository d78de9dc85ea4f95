// The steps by which a restore closes and opens what it writes, and by which a backup avoids a restore.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import { REPEAT_OR_ABANDON, closedError } from '../hosts/restore-register.ts'
import type { RestoreRegister } from '../hosts/restore-register.ts'
import type {
  AskRestores,
  RestoreScope,
  RestoreState,
  UnfinishedRestore,
} from '../protocol/restore-state.ts'
import type { BackupSection } from './section.ts'

/** A refused restore opens the store even if its caller has aborted. */
const REOPEN: CallOptions = { timeoutMs: 5_000 }

/** One attempt at a restore. */
export interface RestoreAttempt {
  readonly ask: AskRestores
  /** A name that was never used. */
  readonly id: string
  /** The state at the start. The attempt fails if another restore changes it meanwhile. */
  readonly found: RestoreState
}

/**
 * Whether a restore repeats one that has written a part of its data.
 *
 * @throws QuorateError `CONFLICT` if it is another restore, which could leave that part in place
 */
export function isRepeat(found: RestoreState, scope: RestoreScope, overwrite: boolean): boolean {
  const { restore } = found
  if (restore === undefined || restore.stage === 'closed') return false
  if (isSame(restore, scope)) return true
  const covers =
    restore.sections.every((name) => scope.sections.includes(name)) &&
    (restore.prefix ?? '').startsWith(scope.prefix ?? '')
  if (overwrite && covers) return false
  const message = `another restore of ${restore.sections.join(', ')} is unfinished, and nothing was restored: wait for it; if it was interrupted, ${REPEAT_OR_ABANDON}`
  throw new QuorateError('CONFLICT', message)
}

/** Closes the scope, runs the steps with the restore's pass, and opens it. Only a failure of `check` opens it early. */
export async function whileClosed(
  { ask, id, found }: RestoreAttempt,
  scope: RestoreScope,
  options: CallOptions,
  steps: Record<'check' | 'write', (pass: number) => Promise<unknown>>,
): Promise<void> {
  let from = found
  const set = async (restore: UnfinishedRestore | undefined, how = options): Promise<void> => {
    const change = { from, to: { version: from.version + 1, restore } }
    from = change.to
    await ask(change, how)
  }
  // A host may have opened already, and acknowledged writes.
  if (found.restore?.stage === 'written' && isSame(found.restore, scope)) return set(undefined)
  const own = { ...scope, id, pass: found.version + 1 }
  let hasWritten = (found.restore?.stage ?? 'closed') !== 'closed'
  let isClosed = false
  try {
    await set({ ...own, stage: hasWritten ? 'writing' : 'closed' })
    isClosed = true
    await steps.check(own.pass)
    hasWritten = true
    if (from.restore?.stage === 'closed') await set({ ...own, stage: 'writing' })
    await steps.write(own.pass)
    await set({ ...own, stage: 'written' })
    await set(undefined)
  } catch (cause) {
    if (!hasWritten) await set(undefined, REOPEN).catch(() => {})
    const isDenied = !isClosed && isQuorateError(cause, 'UNAUTHORIZED')
    if (!isQuorateError(cause) || !(hasWritten || isDenied)) throw cause
    const { code, message, details, retryable } = cause
    const advice = hasWritten
      ? `if the store stays closed by this restore, ${REPEAT_OR_ABANDON}`
      : 'a restore needs the permission for all that it closes, which prefix (--prefix) can limit'
    throw new QuorateError(code, `${message}; ${advice}`, { cause, details, retryable })
  }
}

/** Opens what an unfinished restore has closed, and resolves with whether there was one. */
export async function abandonRestore(ask: AskRestores, options: CallOptions): Promise<boolean> {
  const found = await ask(undefined, options)
  const { version, restore } = found
  if (restore === undefined) {
    // A host that is down may have the only copy of a closing, and would spread it later. This change supersedes it.
    await ask({ from: found, to: found }, options)
    return false
  }
  // If the second step reaches only some hosts, a later restore must check for conflicts again.
  const to = { version: version + 1, restore: { ...restore, stage: 'closed' } } as const
  await ask({ from: found, to }, options)
  await ask({ from: to, to: { version: version + 2 } }, options)
  return true
}

/** Throws while a restore is unfinished. Resolves with a check that also throws if one has run since. */
export async function watchRestores(
  ask: AskRestores | undefined,
  options: CallOptions,
): Promise<() => Promise<void>> {
  async function read(): Promise<number | undefined> {
    const state = await ask?.(undefined, options)
    if (state?.restore !== undefined) throw closedError(state.restore)
    return state?.version
  }
  const version = await read()
  return async () => {
    if ((await read()) === version) return
    const message = 'a restore has run during the backup: take the backup again'
    throw new QuorateError('UNAVAILABLE', message, { details: { reason: 'restoring' } })
  }
}

/** Yields the records of an import, until its restore is replaced or abandoned. */
export async function* whilePassing(
  restores: RestoreRegister | undefined,
  { name }: BackupSection,
  records: AsyncIterable<Uint8Array>,
  pass: number | undefined,
): AsyncGenerator<Uint8Array> {
  for await (const record of records) {
    restores?.check(name, pass)
    yield record
  }
}

function isSame(a: RestoreScope, b: RestoreScope): boolean {
  return a.backup === b.backup && a.prefix === b.prefix && a.sections.join() === b.sections.join()
}
