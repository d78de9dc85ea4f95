// Repeats a read while the page is visible, and keeps the last result through failures.
// Pages poll instead of watching, because the cost of a watch grows with all writes.
import { useEffect, useRef, useState } from 'preact/hooks'
import { ApiError } from './api.ts'

const EVERY_MS = 2_000

/** The state of a repeated read. */
export interface Polled<T> {
  readonly data?: T | undefined
  readonly error?: Error | undefined
  /** Reads again now. */
  readonly refresh: () => void
}

/**
 * @param key - identifies what is read; a change discards the result, and `undefined` reads nothing
 * @param read - gets the previous result, and whether this read was asked for instead of scheduled
 */
export function usePoll<T>(
  key: string | undefined,
  read: (before: T | undefined, isAsked: boolean) => Promise<T>,
  delayMs: (data: T | undefined) => number = () => EVERY_MS,
): Polled<T> {
  const [result, setResult] = useState<Omit<Polled<T>, 'refresh'> & { key?: string }>({})
  const [round, setRound] = useState(0)
  const latest = useRef({ read, delayMs })
  latest.current = { read, delayMs }
  const current = result.key === key ? result : {}
  useEffect(() => {
    if (key === undefined) return undefined
    let { data } = current
    let timer: number | undefined
    let isActive = true
    const settle = (next: T | undefined, error?: Error): void => {
      if (!isActive) return
      data = next
      setResult({ key, data, error })
      // Every refusal is a line in the audit log.
      const isRefused = error instanceof ApiError && error.code === 'UNAUTHORIZED'
      timer = window.setTimeout(poll, isRefused ? 30 * EVERY_MS : latest.current.delayMs(data))
    }
    const poll = (isAsked = false): void => {
      if (document.hidden) timer = window.setTimeout(poll, 500)
      else latest.current.read(data, isAsked).then(settle, (error: Error) => settle(data, error))
    }
    poll(true)
    return () => {
      isActive = false
      clearTimeout(timer)
    }
  }, [key, round])
  return { data: current.data, error: current.error, refresh: () => setRound((count) => count + 1) }
}
