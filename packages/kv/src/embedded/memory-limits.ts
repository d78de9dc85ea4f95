// Defaults that follow from the memory of this process.
import { QUOTA_BYTES_MIN } from '../replica/quota.ts'

const MIB = 1_048_576
/** What a host needs besides its data: Node, watch history, log entries and buffers. */
const RESERVED_BYTES = 256 * MIB
const LOG_WINDOWS_BYTES = 16 * MIB
const LOG_WINDOW_BYTES_MIN = 65_536

/** The memory that a process may use, in bytes; `Infinity` if unknown, as in a browser. */
export interface MemoryLimits {
  /** The limit of the JavaScript heap. */
  readonly heapBytes: number
  /** The limit of the container, or the memory of the machine if that is less. */
  readonly totalBytes: number
}

/** The parts of Node's `process` that tell the limits. */
export interface NodeProcess {
  readonly execArgv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  constrainedMemory?(): number | undefined
  getBuiltinModule(name: string): unknown
}

/** Reads the limits of a process. */
export function memoryLimits(
  node: NodeProcess = Reflect.get(globalThis, 'process') as NodeProcess,
): MemoryLimits {
  try {
    const v8 = node.getBuiltinModule('v8') as { getHeapStatistics(): { heap_size_limit: number } }
    const os = node.getBuiltinModule('os') as { totalmem(): number }
    // V8's figure includes the young generation, which holds no data and can exceed a small old generation.
    const flags = [node.env['NODE_OPTIONS'], ...node.execArgv].join(' ')
    const oldMiB = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]
    return {
      heapBytes: lowest(v8.getHeapStatistics().heap_size_limit, Number(oldMiB) * MIB),
      totalBytes: lowest(os.totalmem(), node.constrainedMemory?.() ?? 0),
    }
  } catch {
    // Not Node, or a sandbox that denies the information.
    return { heapBytes: Infinity, totalBytes: Infinity }
  }
}

/** The lowest of the limits that are set. */
function lowest(...limits: readonly number[]): number {
  return Math.min(...limits.filter((limit) => limit > 0))
}

/** A third of the memory for data: writing or receiving a snapshot can hold a second copy, and garbage needs room. */
export function defaultQuotaBytes({ heapBytes, totalBytes }: MemoryLimits): number {
  const available = Math.min(heapBytes, Math.max(totalBytes - RESERVED_BYTES, totalBytes / 8))
  return Math.max(QUOTA_BYTES_MIN, Math.floor(available / 3 / MIB) * MIB)
}

/** How much log each of a store's shards keeps in memory. Small entries take several times their bytes on the heap. */
export function logWindowBytes({ heapBytes }: MemoryLimits, shards: number): number {
  return Math.max(
    LOG_WINDOW_BYTES_MIN,
    Math.floor(Math.min(LOG_WINDOWS_BYTES, heapBytes / 32) / shards),
  )
}
