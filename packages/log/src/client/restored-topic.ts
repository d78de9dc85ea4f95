// Lets running producers and consumers follow a topic that a restore replaces, in the same cluster or in a new one.
import { QuorateError } from '@quorate/core'
import { isMissingTopic } from '../checks.ts'
import type { Replies } from '../wire/requests.ts'
import type { LogCalls } from './log-calls.ts'

/** Waits for the successor of a topic that has disappeared. Resolves with `undefined` unless a restore is the cause. */
export function restoredTopic(
  calls: LogCalls,
  { id, name, generation }: Replies['topic'],
  signal: AbortSignal,
): Promise<Replies['topic'] | undefined> {
  let isLogged = false
  return calls.retry(async () => {
    try {
      const { head } = await calls.ask('topic', { name }, signal)
      return head.generation === generation || head.id === id ? undefined : head
    } catch (error) {
      if (!isMissingTopic(error)) throw error
      if ((error as QuorateError).details['generation'] === generation) return undefined
      const message = `topic "${name}" is missing from a new or restored cluster; restore or create it`
      if (!isLogged) calls.context.logger.warn({ topic: name }, message)
      isLogged = true
      throw new QuorateError('UNAVAILABLE', message)
    }
  }, signal)
}
