// Follows the result of a custom store's query over server-sent events, through failovers and swaps.
import { useEffect, useState } from 'preact/hooks'

const RETRY_MS = 1_000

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
    const open = (): void => {
      close()
      // All tabs share six connections to an origin.
      if (document.hidden) return
      source = new EventSource(location.origin + path)
      source.addEventListener('value', ({ data }: MessageEvent<string>) =>
        setState({ ...(JSON.parse(data) as { value: T }), isLive: true }),
      )
      // The browser itself does not retry after an error status.
      source.addEventListener('error', () => {
        close()
        setState((last) => ({ ...last, isLive: false }))
        timer = window.setTimeout(open, RETRY_MS)
      })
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
