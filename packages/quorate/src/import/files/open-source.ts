// Files and standard input as bytes: compressed ones are unpacked, and what is no text at all is
// refused by its first bytes, with what to do instead.
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { createGunzip } from 'node:zlib'
import { pipeline } from 'node:stream'
import type { Readable } from 'node:stream'
import { CommandEnd } from '../../process/exit-codes.ts'

/** Bytes to read, and how far they are read. */
export interface Source {
  readonly name: string
  /** Bytes of the file; `undefined` for standard input. */
  readonly size: number | undefined
  /** How many of them have been read. */
  readonly position: number
  /** The bytes, unpacked. */
  readonly bytes: AsyncIterable<Uint8Array>
  /** Ends the reading with an error, also while it waits for a terminal or a pipe. */
  stop(): void
}

const GZIP = [0x1f, 0x8b]
const NO_TEXT: readonly (readonly [what: string, ...bytes: number[]])[] = [
  [
    'a zip archive, as spreadsheets of Excel (.xlsx) and LibreOffice (.ods) are: save the sheet as CSV',
    0x50,
    0x4b,
    0x03,
    0x04,
  ],
  ['a backup of a store: use quorate restore', 0x51, 0x52, 0x42, 0x4b, 0x0d, 0x0a, 0x1a, 0x0a],
  ['an Excel workbook (.xls): save the sheet as CSV', 0xd0, 0xcf, 0x11, 0xe0],
  ['compressed with zstd: unpack it first', 0x28, 0xb5, 0x2f, 0xfd],
  ['compressed with xz: unpack it first', 0xfd, 0x37, 0x7a, 0x58],
  ['compressed with bzip2: unpack it first', 0x42, 0x5a, 0x68],
]

/**
 * Opens a file, or standard input for `-`.
 *
 * @throws CommandEnd `usage` where it cannot be read, and while reading where it is no text
 */
export async function openSource(path: string): Promise<Source> {
  const { name, size, open } = await findBytes(path)
  return new OpenSource(name, size, open())
}

/** Bytes that can be opened; only a file has a size, and can be opened again. */
interface FoundBytes {
  readonly name: string
  readonly size: number | undefined
  open(): Readable
}

/**
 * Finds a file, or standard input for `-`, whose bytes are read as they are.
 *
 * @throws CommandEnd `usage` where there is none
 */
export async function findBytes(path: string): Promise<FoundBytes> {
  if (path === '-') return { name: 'standard input', size: undefined, open: () => process.stdin }
  const found = await stat(path).catch((cause: unknown) => {
    throw unreadable(path, cause)
  })
  if (found.isDirectory()) throw new CommandEnd('usage', `${path} is a directory`)
  // The size of a pipe or a device is unknown before it is read.
  const size = found.isFile() ? found.size : undefined
  return { name: path, size, open: () => createReadStream(path) }
}

class OpenSource implements Source {
  readonly name: string
  readonly size: number | undefined
  readonly bytes: AsyncIterable<Uint8Array>
  position = 0
  readonly #stream: Readable

  constructor(name: string, size: number | undefined, stream: Readable) {
    this.#stream = stream
    this.name = name
    this.size = size
    this.bytes = this.#unpacked(stream)
  }

  stop(): void {
    this.#stream.destroy()
  }

  async *#counted(stream: Readable): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of stream as AsyncIterable<Uint8Array>) {
        this.position += chunk.length
        yield chunk
      }
    } catch (cause) {
      throw unreadable(this.name, cause)
    }
  }

  async *#unpacked(stream: Readable): AsyncGenerator<Uint8Array> {
    const chunks = this.#counted(stream)
    const first = await chunks.next()
    if (first.done === true) return
    const all = startingWith(first.value, chunks)
    if (!beginsWith(first.value, GZIP)) {
      const other = NO_TEXT.find(([, ...bytes]) => beginsWith(first.value, bytes))
      if (other !== undefined) throw new CommandEnd('usage', `${this.name} is ${other[0]}`)
      yield* all
      return
    }
    try {
      const unpacked = createGunzip()
      // The reader of the unpacked data gets the error.
      pipeline(all, unpacked, () => {})
      yield* unpacked as AsyncIterable<Uint8Array>
    } catch (cause) {
      if (cause instanceof CommandEnd) throw cause
      const why = (cause as Error).message
      throw new CommandEnd('usage', `${this.name} cannot be unpacked: ${why}; it may be truncated`)
    }
  }
}

async function* startingWith(
  first: Uint8Array,
  rest: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield first
  yield* rest
}

function beginsWith(bytes: Uint8Array, expected: readonly number[]): boolean {
  return expected.every((byte, at) => bytes[at] === byte)
}

function unreadable(name: string, cause: unknown): unknown {
  const { code } = cause as NodeJS.ErrnoException
  return code === undefined ? cause : new CommandEnd('usage', `${name} cannot be read: ${code}`)
}
