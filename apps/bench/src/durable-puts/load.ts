// A closed loop of clients, each with one durable put under way, and the distribution of how long
// each took: the same loop for every store that is measured.

/** The size of each value. */
export const VALUE_BYTES = 256

/** Puts one key, for the client of that number. */
export type Put = (key: string, value: Uint8Array, client?: number) => Promise<unknown>

/** What a run of the loop gave. */
export interface LoopResult {
  readonly clients: number
  /** Acknowledged puts a second. */
  readonly perSecond: number
  /** Milliseconds that half of the puts stayed below. */
  readonly p50Ms: number
  /** Milliseconds that 99 of 100 puts stayed below. */
  readonly p99Ms: number
}

/** The calls that stores are compared by. */
export type Call = 'put' | 'get'

/** Runs one slice of a load on a store. */
export type Load = (clients: number, seconds: number) => Promise<LoopResult>

/** Another process that makes and times the calls of a store. */
export interface LoadGenerator {
  /** Runs one slice, counted as {@link timedLoop} counts. */
  loop(call: Call, clients: number, seconds: number): Promise<LoopResult>
  /** Makes one call, and returns its milliseconds. */
  time(call: Call, key: string): Promise<number>
}

/** A {@link timedLoop} of puts, each client on 1,000 keys of its own. */
export function closedLoop(
  put: Put,
  options: {
    readonly clients: number
    readonly seconds: number
    readonly valueBytes: number
    readonly label: string
  },
): Promise<LoopResult> {
  const { clients, seconds, valueBytes, label } = options
  const value = new Uint8Array(valueBytes).fill(0x61)
  return timedLoop(
    (client, count) => put(`bench/${label}/${client}/${count % 1_000}`, value, client),
    clients,
    seconds,
  )
}

/**
 * Runs `clients` loops, and measures `seconds` after a quarter of that time. A call at either edge counts by its share of
 * time inside: omitting it would understate a slow store, and calls that end in batches would make a short slice jump.
 */
export async function timedLoop(
  call: (client: number, count: number) => unknown,
  clients: number,
  seconds: number,
): Promise<LoopResult> {
  const start = performance.now() + seconds * 250
  const end = start + seconds * 1_000
  const latencies: number[] = []
  let completed = 0
  const client = async (number: number): Promise<void> => {
    for (let count = 0, before = performance.now(); before < end; count++) {
      await call(number, count)
      const after = performance.now()
      if (after >= start) latencies.push(after - before)
      if (before >= start && after <= end) completed++
      else if (after > start)
        completed += (Math.min(after, end) - Math.max(before, start)) / (after - before)
      before = after
    }
  }
  await Promise.all(Array.from({ length: clients }, (_, number) => client(number)))
  latencies.sort((a, b) => a - b)
  const at = (share: number): number =>
    latencies[Math.min(latencies.length - 1, Math.floor(latencies.length * share))] ?? Number.NaN
  return { clients, perSecond: completed / seconds, p50Ms: at(0.5), p99Ms: at(0.99) }
}
