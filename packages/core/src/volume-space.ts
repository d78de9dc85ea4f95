// Converts the block counts of `statfs` to bytes. Their unit is `frsize`, which older versions of Node do not report.
// `bsize` is the preferred size of a transfer. On a local disk both are equal, but a mounted directory of another machine
// may count blocks of 4 KiB and prefer transfers of 1 MiB, so that `bavail * bsize` is 256 times the free space.

/** The result of Node's `statfs`. */
export interface BlockCounts {
  /** Preferred size of a transfer, in bytes. */
  readonly bsize: number
  /** Size of the volume, in blocks. */
  readonly blocks: number
  /** Free blocks that an unprivileged process can use. */
  readonly bavail: number
  /** Size of a block in bytes, from Node 24.24 on. */
  readonly frsize?: number
}

interface NodeProcess {
  getBuiltinModule(name: 'child_process'): {
    execFileSync(command: string, args: string[], options: object): string
  }
}

/** A larger `bsize` is not trusted to be the block size. */
const BLOCK_BYTES_MAX = 65_536
/** Block sizes by path. A size never changes, and finding it may start a process. */
const known = new Map<string, number>()

/** Returns the free and total bytes of a volume, given the result of `statfs(path)`. */
export function volumeSpace(
  path: string,
  counts: BlockCounts,
): Record<'freeBytes' | 'totalBytes', number> {
  let unit = known.get(path)
  if (unit === undefined) known.set(path, (unit = blockBytes(counts, () => totalKibibytes(path))))
  return { freeBytes: counts.bavail * unit, totalBytes: counts.blocks * unit }
}

/** The size of the blocks that a file system is counted in. */
export function blockBytes(
  { bsize, blocks, frsize }: BlockCounts,
  total: () => number | undefined,
): number {
  if (frsize !== undefined && frsize > 0) return frsize
  const kibibytes = bsize > BLOCK_BYTES_MAX && blocks > 0 ? total() : undefined
  return kibibytes === undefined ? bsize : 2 ** Math.round(Math.log2((kibibytes * 1024) / blocks))
}

/** The size of a volume according to `df`; `undefined` if that program is missing or fails. */
function totalKibibytes(path: string): number | undefined {
  try {
    // oxlint-disable-next-line no-restricted-globals -- This file wraps the platform.
    const node = Reflect.get(globalThis, 'process') as NodeProcess
    const table = node
      .getBuiltinModule('child_process')
      .execFileSync('df', ['-Pk', path], { encoding: 'utf8', stdio: 'pipe' })
    return Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(table)?.[1]) || undefined
  } catch {
    return undefined
  }
}
