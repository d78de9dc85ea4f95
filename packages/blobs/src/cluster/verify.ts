// Has every host hash its replicas of all current blobs, and replaces the damaged and missing replicas.
import type { VerifyOptions, VerifyProblem, VerifyResult } from '@quorate/cluster'
import type { NodeId } from '@quorate/core'
import { QuorateError, isQuorateError } from '@quorate/core'
import type { Failures } from '../blocks/exchange.ts'
import type { Reference } from '../catalog/records.ts'
import type { BlobsContext } from '../context.ts'
import { checkHealth } from '../maintenance/health.ts'

const PROBLEMS_MAX = 100

/** Reports up to 100 problems of each result. A block that several blobs share is reported under one of them. */
export async function verifyBlocks(
  context: BlobsContext,
  { restore = true, timeoutMs = Infinity }: VerifyOptions,
  signal: AbortSignal,
): Promise<VerifyResult> {
  const { exchange, registry } = context
  const { clock } = context.host
  // Early enough for the findings so far to reach the caller.
  const deadlineMs = clock.now() + 0.8 * timeoutMs
  let checked = 0
  const problems: VerifyProblem[] = []
  const report = (problem: VerifyProblem): void => {
    if (problems.filter(({ result }) => result === problem.result).length < PROBLEMS_MAX)
      problems.push(problem)
  }
  const failures: Failures = new Map()

  async function verify(
    { name: item, hash }: Reference,
    holders: readonly NodeId[],
    reachable: readonly NodeId[],
  ): Promise<void> {
    if (clock.now() > deadlineMs)
      throw new QuorateError(
        'TIMEOUT',
        `only ${checked} blocks were verified in time: raise the timeout`,
      )
    checked++
    const { layout } = registry
    const confirmed = await Promise.all(
      holders.map((id) => exchange.confirm(id, hash, failures, signal)),
    )
    const intact = holders.filter((_, at) => confirmed[at])
    if (intact.length === 0)
      return report({ item, result: 'different', error: `block ${hash} has no intact replica` })
    const expected = layout.suffices(intact) ? holders : reachable
    const avoided = layout.cordoned.filter((id) => !holders.includes(id))
    const lacking = layout
      .ownersAvoiding(hash, avoided)
      .filter((id) => expected.includes(id) && !intact.includes(id) && !failures.has(id))
    if (lacking.length === 0) return
    const chunks = restore ? await exchange.fetch(intact, hash, failures, signal) : undefined
    for (const host of lacking) {
      const isRestored =
        chunks && (await exchange.store(host, hash, Buffer.concat(chunks), signal)) === undefined
      report({
        item,
        host,
        result: isRestored ? 'restored' : 'different',
        error: `block ${hash} was damaged or missing`,
      })
    }
  }

  const { hosts } = await checkHealth(context, signal, verify).catch((error: unknown) => {
    if (!isQuorateError(error, 'TIMEOUT')) throw error
    report({ item: 'blocks', result: 'unknown', error: error.message })
    return { hosts: [] }
  })
  for (const { id, reachable } of hosts) {
    const error = reachable ? failures.get(id)?.message : 'its blob store does not respond'
    if (error !== undefined) report({ item: 'blocks', host: id, result: 'unknown', error })
  }
  return { checked, problems }
}
