// Reads how much memory this process may use, for defaults that depend on it.

const MIB = 1_048_576
/** What a host needs besides its data: Node, watch history, log entries and buffers. */
const RESERVED_BYTES = 256 * MIB

/** The memory that a process may use, in bytes; `Infinity` if unknown, as in a browser. */
export interface MemoryLimits {
  /** The limit of the JavaScript heap. */
  readonly heapBytes: number
  /** The limit of the container, or the memory of the machine if that is less. */
  readonly totalBytes: number
}

/** The parts of Node's `process` that tell the limits. */
export interface NodeProcess {
  /** The flags of Node. */
  readonly execArgv: readonly string[]
  /** The environment. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** The limit of the container. */
  constrainedMemory?(): number | undefined
  /** Loads a module of Node. */
  getBuiltinModule(name: string): unknown
}

/** Reads the limits of a process. */
export function memoryLimits(
  // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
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

/** The memory that is left for data, snapshots and responses. */
export function spareBytes({ heapBytes, totalBytes }: MemoryLimits): number {
  return Math.min(heapBytes, Math.max(totalBytes - RESERVED_BYTES, totalBytes / 8))
}
