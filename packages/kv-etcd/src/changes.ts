// The changes that a watch of etcd reports: in whole revisions, from any member, and from where the last one
// ended after a connection has failed.
import { QuorateError, offAbort, onAbort } from '@quorate/core'
import { backoffMs } from '@quorate/core/internal'
import type { EngineChange, EngineChanges, EngineWatch } from '@quorate/kv/engine'
import { CallTime } from './call-time.ts'
import { CallFailure } from './channel.ts'
import type { Client } from './client.ts'
import { judge } from './failures.ts'
import type { Keys } from './keys.ts'
import type { WatchEvent, WatchResponse } from './messages.ts'
import { WATCH } from './methods.ts'
import { foundOf } from './transactions.ts'

const PAUSE_MIN_MS = 10
const PAUSE_MAX_MS = 1_000
/** After so many refusals in a row without a change, also with new tokens, the error is the caller's. */
const REFUSALS_MAX = 3

/** What a watch works with. */
export interface ChangesContext {
  readonly client: Client
  readonly keys: Keys
  /** The newest revision of the cluster. */
  newest(): Promise<number>
}

/** Reports changes until the signal is aborted. */
export async function* changesOf(
  context: ChangesContext,
  watch: EngineWatch,
): AsyncGenerator<EngineChanges> {
  const what = 'the watch'
  const { client } = context
  const { signal } = watch
  if (signal.aborted) return
  const time = new CallTime({ what, signal, timeoutMs: Number.POSITIVE_INFINITY }, client.closed)
  let { after } = watch
  let retries = 0
  let refusals = 0
  try {
    while (!time.signal.aborted) {
      const address = client.current
      try {
        for await (const changes of reported(context, { ...watch, after }, time.signal)) {
          after = changes.revision
          retries = 0
          refusals = 0
          yield changes
        }
      } catch (failure) {
        if (!(failure instanceof CallFailure)) throw failure
        if (time.signal.aborted) break
        const verdict = judge(failure, what)
        // Some versions call it a missing permission that a token has expired.
        const isToken = verdict === 'sign-in' || isUnauthorized(verdict)
        if (verdict instanceof QuorateError && (!isToken || ++refusals > REFUSALS_MAX))
          throw verdict
        if (isToken) client.forgetToken()
        else client.avoid(address)
      }
      await time.pause(backoffMs(retries++, PAUSE_MIN_MS, PAUSE_MAX_MS))
    }
    if (client.closed.aborted) throw time.ended()
  } finally {
    time.end()
  }
}

function isUnauthorized(verdict: unknown): boolean {
  return verdict instanceof QuorateError && verdict.code === 'UNAUTHORIZED'
}

/**
 * The changes that one connection reports.
 *
 * Some versions of etcd accept a watch from the revision of a compaction, and leave out its deletions. A watch that
 * has to catch up therefore begins one revision early. Others do not: etcd would delay their first changes.
 */
async function* reported(
  context: ChangesContext,
  watch: EngineWatch,
  signal: AbortSignal,
  isBehind: boolean = false,
): AsyncGenerator<EngineChanges> {
  const { client, keys, newest } = context
  const { after, prefix, exact, before } = watch
  const range = exact ? { key: keys.full(prefix) } : keys.prefixed(prefix)
  // To etcd, 0 is the newest revision.
  const from = isBehind ? Math.max(1, after) : after + 1
  const create = { ...range, from, progress: true, fragment: true, before }
  const stop = new AbortController()
  const end = (): void => stop.abort()
  onAbort(signal, end)
  let changes: EngineChange[] = []
  try {
    for await (const response of client.stream(WATCH, { create }, stop.signal)) {
      if (response.canceled) throw canceled(response)
      // A member may be behind; a cluster that is has never had the revision.
      if (
        response.created &&
        after > (response.header?.revision ?? 0) &&
        after > (await newest())
      ) {
        const message = `revision ${after} is not of this cluster: read the keys again and watch from now`
        throw new QuorateError('INVALID_ARGUMENT', message)
      }
      if (response.created && !isBehind && after < (response.header?.revision ?? 0)) {
        end()
        return yield* reported(context, watch, signal, true)
      }
      for (const event of response.events) {
        // A member that was behind can go on from the revision of a snapshot, before the one that was asked for.
        if (event.entry !== undefined && event.entry.modified <= after) continue
        changes.push(changeOf(event, keys, before))
      }
      if (response.fragment || response.created) continue
      if (changes.length === 0 && response.events.length > 0) continue
      // Without events it says how far there were none.
      const revision = changes.at(-1)?.revision ?? response.header?.revision ?? after
      yield { revision, changes }
      changes = []
    }
  } finally {
    offAbort(signal, end)
    end()
  }
}

function canceled({ compacted, reason }: WatchResponse): CallFailure {
  if (compacted > 0) {
    return new CallFailure(11, `history before revision ${compacted} has been compacted`, true)
  }
  return new CallFailure(reason === '' ? 14 : 9, reason || 'it was cancelled', true)
}

function changeOf(event: WatchEvent, keys: Keys, withBefore: boolean): EngineChange {
  const { type, entry, before } = event
  if (entry === undefined) throw new QuorateError('MALFORMED', 'a change without a key')
  const change = {
    revision: entry.modified,
    key: keys.own(entry.key),
    value: type === 1 ? undefined : entry.value,
  }
  if (!withBefore) return change
  // A key that was there has a value before, unless etcd has removed it from its history.
  const wasThere = type === 1 || entry.created !== entry.modified
  if (before === undefined && wasThere) {
    const message =
      'etcd no longer has what a key held before: read the keys again, or watch without `previous`'
    throw new QuorateError('COMPACTED', message)
  }
  return { ...change, before: before && foundOf(before) }
}
