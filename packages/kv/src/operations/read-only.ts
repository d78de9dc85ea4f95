// Finishes read-only transactions without the logs (ADR 88). If no shard has changed what was read from it, all reads were
// true between the last read and the first validation.
import { DEFAULT_TIMEOUT_MS } from '@quorate/cluster/internal'
import { isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { checkTimeout } from '@quorate/core/internal'
import { rawKey } from '../key.ts'
import type { RawKey } from '../key.ts'
import { kvLimits } from '../limits.ts'
import { readsTooMuch } from '../machine/answer-size.ts'
import type { TransactionBody } from '../machine/command.ts'
import { comparisonHolds } from '../machine/comparison.ts'
import type { ReadCheck, Verdict } from '../machine/read-check.ts'
import type { FoundValue } from '../machine/result.ts'
import type { Router } from '../routing/router.ts'
import type { TransactOutcome } from '../transactions/across-shards.ts'
import { WHAT } from '../transactions/attempts.ts'
import type { TransactionContext } from '../transactions/attempts.ts'
import { checkPartSize, checkTotal, partsOf } from '../transactions/parts.ts'

/** Asks all shards, linearizably. After `unknown`, only locks can validate the reads. */
export async function validateReads(
  router: Router,
  checks: ReadonlyMap<ShardId, ReadCheck>,
  options: CallOptions,
): Promise<Verdict> {
  const verdicts = await Promise.all(
    [...checks].map(([shard, check]) =>
      router.query(shard, { type: 'validate', ...check }, options, WHAT).then(
        ({ verdict }) => verdict,
        (error: unknown) => {
          // An engine cannot validate reads.
          if (isQuorateError(error, 'NOT_SUPPORTED')) return 'unknown'
          throw error
        },
      ),
    ),
  )
  if (verdicts.includes('changed')) return 'changed'
  return verdicts.includes('unknown') ? 'unknown' : 'unchanged'
}

/**
 * Runs a `transact` that has only conditions and reads.
 *
 * @param logged - runs it through the logs: after a conflict, or if the values of a shard exceed one response
 */
export async function transactReadOnly(
  context: TransactionContext,
  body: TransactionBody,
  options: CallOptions,
  logged: (left: CallOptions) => Promise<TransactOutcome>,
): Promise<TransactOutcome> {
  checkTimeout(options.timeoutMs)
  const { clock } = context.router
  const deadline = clock.now() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS)
  const left = (): CallOptions => ({
    ...options,
    timeoutMs: Math.max(1, Math.ceil(deadline - clock.now())),
  })
  const outcome = await readAndValidate(context, body, left).catch((error: unknown) => {
    // The logs need not return the values of conditions, and report the limits that do apply.
    if (isQuorateError(error, 'LIMIT_EXCEEDED')) return undefined
    throw error
  })
  return outcome ?? logged(left())
}

async function readAndValidate(
  { router, commandBytesMax }: TransactionContext,
  body: TransactionBody,
  left: () => CallOptions,
): Promise<TransactOutcome | undefined> {
  const parts = partsOf(router, body)
  let bytes = 0
  for (const part of parts.values()) bytes += checkPartSize(part, commandBytesMax)
  if (parts.size > 1) {
    checkTotal('keys', keysOf(body).length)
    checkTotal('bytes', bytes)
  }
  const values = new Map<RawKey, FoundValue | undefined>()
  const revisions = new Map<RawKey, number>()
  const checks = new Map<ShardId, ReadCheck>()
  await Promise.all(
    [...parts].map(async ([shard, part]) => {
      const keys = [...new Map(keysOf(part).map((key) => [rawKey(key), key])).values()]
      if (keys.length > kvLimits.opsMax) return
      const { found, revision } = await router.query(shard, { type: 'get', keys }, left(), WHAT)
      if (found.length !== keys.length) return
      for (const [at, key] of keys.map(rawKey).entries()) {
        values.set(key, found[at])
        revisions.set(key, revision)
      }
      if (readsTooMuch(part, (key) => values.get(key)?.value.length ?? 0)) return
      checks.set(shard, { keys, revisions: keys.map(() => revision), ranges: [] })
    }),
  )
  if (checks.size < parts.size) return undefined
  if (parts.size > 1 && (await validateReads(router, checks, left())) !== 'unchanged')
    return undefined
  const succeeded = body.comparisons.every((one) =>
    comparisonHolds(one, values.get(rawKey(one.key))),
  )
  const steps = succeeded ? body.success : body.failure
  const revisionOf = (key: Uint8Array): number => revisions.get(rawKey(key)) as number
  return {
    succeeded,
    revision: revisionOf(keysOf(body)[0] as Uint8Array),
    results: steps.map(({ key }) => ({ type: 'get', found: values.get(rawKey(key)) })),
    ...(parts.size > 1 && { versions: steps.map(({ key }) => revisionOf(key)) }),
  }
}

function keysOf({ comparisons, success, failure }: TransactionBody): Uint8Array[] {
  return [...comparisons, ...success, ...failure].map(({ key }) => key)
}
