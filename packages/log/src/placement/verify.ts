// Verifies the checksums of every replica of every partition. A replica that finds damage starts its own repair.
import type { VerifyOptions, VerifyProblem, VerifyResult } from '@quorate/cluster'
import type { NodeId } from '@quorate/core'
import { isQuorateError } from '@quorate/core'
import { sleep } from '@quorate/core/internal'
import type { HostContext } from '../replica/context.ts'
import type { Address } from '../wire/requests.ts'
import type { TopicList } from './placement.ts'

const POLL_MS = 250
const REPAIR_WAIT_MS = 10_000

export async function verifyTopics(
  { host: { clock }, peers }: HostContext,
  list: TopicList,
  { restore = true, timeoutMs = Infinity, signal = new AbortController().signal }: VerifyOptions,
): Promise<VerifyResult> {
  /** Resolves with the first error. */
  async function scrub(host: NodeId, address: Address): Promise<Error | undefined> {
    try {
      for (let offset: number | undefined = 0; offset !== undefined;) {
        signal.throwIfAborted()
        offset = (await peers.ask(host, 'scrub', { ...address, offset })).end
      }
      return undefined
    } catch (error) {
      return error as Error
    }
  }
  async function check(item: string, host: NodeId, address: Address): Promise<VerifyProblem[]> {
    const failure = await scrub(host, address)
    if (failure === undefined) return []
    const problem = { item, host, error: failure.message }
    if (!isQuorateError(failure, 'STORAGE_CORRUPT')) return [{ ...problem, result: 'unknown' }]
    const untilMs = clock.now() + (restore ? Math.min(timeoutMs / 2, REPAIR_WAIT_MS) : 0)
    while (clock.now() < untilMs && !signal.aborted) {
      await sleep(clock, POLL_MS, signal)
      if ((await scrub(host, address)) === undefined) return [{ ...problem, result: 'restored' }]
    }
    return [{ ...problem, result: 'different' }]
  }

  await list.refresh()
  const problems: VerifyProblem[] = []
  let checked = 0
  for (const { id: topic, name, hosts } of list.topics.values()) {
    for (const [partition, voters] of hosts.entries()) {
      const found = await Promise.all(
        voters.map((host) => check(`${name}/${partition}`, host, { topic, partition })),
      )
      problems.push(...found.flat())
      checked++
    }
  }
  return { checked, problems }
}
