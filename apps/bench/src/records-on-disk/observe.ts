// What is observed while hosts are under maintenance: their memory, and the latency of writes at a fixed rate.
import { round } from '../record.ts'
import { MIB } from './process.ts'
import type { HostProcess } from './process.ts'

const SAMPLE_MS = 200

interface Sampled extends Pick<HostProcess, 'resident'> {
  ask(order: 'heapBytes', collects: boolean): Promise<number>
}

/** What the writes have seen. */
export interface Writes {
  readonly writes: number
  /** The number of failures with each error code. */
  readonly failed: string | 0
  readonly p99Ms: number
  readonly longestMs: number
}

export function p99(times: readonly number[]): number {
  return Float64Array.from(times).sort()[Math.floor(times.length * 0.99)]!
}

/** Samples the highest memory of any host. The heap includes garbage. */
export function sampleMemory(hosts: readonly Sampled[]) {
  const peaks = { heapMiB: 0, residentMiB: 0, withFilesMiB: 0 }
  const raise = (name: keyof typeof peaks, value: number): void => {
    peaks[name] = Math.max(peaks[name], Math.round(value))
  }
  const sample = async (host: Sampled): Promise<void> => {
    const { residentMiB, withFilesMiB } = host.resident()
    raise('residentMiB', residentMiB)
    raise('withFilesMiB', withFilesMiB)
    raise('heapMiB', (await host.ask('heapBytes', false)) / MIB)
  }
  // A sample fails while its host restarts.
  const timer = setInterval(() => hosts.map((host) => sample(host).catch(() => {})), SAMPLE_MS)
  return { peaks, stop: () => clearInterval(timer) }
}

/** Begins writes in an open loop. The returned function ends them. */
export function startWrites(rate: number, write: () => Promise<void>): () => Promise<Writes> {
  const [beganMs, times, calls] = [performance.now(), [] as number[], [] as Promise<unknown>[]]
  const errors: Record<string, number> = {}
  const count = ({ code = 'other' }: { code?: string }) => (errors[code] = (errors[code] ?? 0) + 1)
  const timer = setInterval(() => {
    while (calls.length < ((performance.now() - beganMs) * rate) / 1_000) {
      const dueMs = beganMs + (1_000 * calls.length) / rate
      calls.push(
        write()
          .catch(count)
          .then(() => times.push(performance.now() - dueMs)),
      )
    }
  }, 1)
  return async () => {
    clearInterval(timer)
    await Promise.all(calls)
    return {
      writes: calls.length,
      failed:
        Object.entries(errors)
          .map(([code, n]) => `${n} ${code}`)
          .join(', ') || 0,
      p99Ms: round(p99(times)),
      longestMs: round(times.reduce((a, b) => Math.max(a, b), 0)),
    }
  }
}
