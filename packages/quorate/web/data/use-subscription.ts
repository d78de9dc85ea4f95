// Follows the result of a custom store's query over server-sent events, through failovers and swaps.
import { useEffect, useState } from 'preact/hooks'
import { discardDeadConnections, urlOf } from './api.ts'

const RETRY_MS = 1_000
/** Just over two heartbeats. */
const SILENCE_MS = 11_000

/** The last result, and whether the subscription is connected. */
export interface Subscribed<T> {
  readonly value?: T
  readonly isLive: boolean
}

export function useSubscription<T>(path: string): Subscribed<T> {
  const [state, setState] = useState<Subscribed<T>>({ isLive: false })
  useEffect(() => {
    let source: EventSource | undefined
    let timer: number | undefined
    const close = (): void => {
      clearTimeout(timer)
      source?.close()
    }
    const retry = (): void => {
      close()
      setState((last) => ({ ...last, isLive: false }))
      timer = window.setTimeout(open, RETRY_MS)
    }
    const expectEvent = (): void => {
      clearTimeout(timer)
      timer = window.setTimeout(() => {
        retry()
        discardDeadConnections()
      }, SILENCE_MS)
    }
    const open = (): void => {
      close()
      // All tabs share six connections to an origin.
      if (document.hidden) return
      source = new EventSource(urlOf(`${path}&heartbeat`))
      expectEvent()
      for (const type of ['value', 'heartbeat']) source.addEventListener(type, expectEvent)
      source.addEventListener('value', ({ data }: MessageEvent<string>) =>
        setState({ ...(JSON.parse(data) as { value: T }), isLive: true }),
      )
      // The browser itself does not retry after an error status.
      source.addEventListener('error', retry)
    }
    open()
    document.addEventListener('visibilitychange', open)
    return () => {
      document.removeEventListener('visibilitychange', open)
      close()
    }
  }, [path])
  return state
}
