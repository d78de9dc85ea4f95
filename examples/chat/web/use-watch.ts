import { useEffect, useState } from 'react'

/** The latest result of a subscription, which restarts when `deps` change. */
export function useWatch<T>(watch: (signal: AbortSignal) => AsyncIterable<T>, deps: unknown[]) {
  const [result, setResult] = useState<[value?: T | undefined, error?: Error]>([])
  useEffect(() => {
    const stop = new AbortController()
    async function follow() {
      for await (const value of watch(stop.signal)) setResult([value])
    }
    follow().catch((error: Error) => stop.signal.aborted || setResult([undefined, error]))
    return () => stop.abort()
  }, deps)
  return result
}
