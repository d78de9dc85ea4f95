// Limits the chunks that all groups of a host request from one donor at a time. Late answers still use the line: if
// each group repeated its request regardless, no answer would ever be in time again.
import type { Clock, NodeId } from '@quorate/core'
import { abortError, isQuorateError, offAbort, onAbort } from '@quorate/core'

/** An answer within this time shows that the line has room for another request. */
const PROMPT_MS = 1_000

interface Window {
  size: number
  used: number
  /** Starts a waiting request, or ends it with an error; in order of arrival. */
  readonly waiting: Set<(error?: unknown) => void>
}

/** Runs a request for a chunk once its donor's window has room. */
export type InWindow = (
  donor: NodeId,
  signal: AbortSignal,
  request: () => Promise<Uint8Array>,
) => Promise<Uint8Array>

/** Makes the windows of a host. A donor has no limit until a request is left without an answer. */
export function chunkWindows(clock: Clock): InWindow {
  const windows = new Map<NodeId, Window>()
  return async (donor, signal, request) => {
    const window = windows.get(donor) ?? { size: Infinity, used: 0, waiting: new Set() }
    windows.set(donor, window)
    if (window.used < window.size || signal.aborted) window.used++
    else await turnIn(window, signal)
    const sentAt = clock.now()
    try {
      const chunk = await request()
      window.size =
        clock.now() - sentAt < PROMPT_MS ? window.size + 1 : Math.max(1, window.size - 1)
      return chunk
    } catch (error) {
      if (isQuorateError(error, 'OUTCOME_UNKNOWN') && !signal.aborted) {
        window.size = 1
        // The donor may be down: they try another one instead of each waiting for its own deadline.
        for (const end of window.waiting) end(error)
      }
      throw error
    } finally {
      window.used--
      for (const start of window.waiting) {
        if (window.used >= window.size) break
        window.used++
        start()
      }
    }
  }
}

function turnIn({ waiting }: Window, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const aborted = (): void => end(abortError(signal, 'the snapshot transfer'))
    const end = (error?: unknown): void => {
      waiting.delete(end)
      offAbort(signal, aborted)
      if (error === undefined) resolve()
      else reject(error)
    }
    waiting.add(end)
    onAbort(signal, aborted)
  })
}
