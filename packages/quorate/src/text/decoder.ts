// Turns the bytes of a user's file into text. Invalid bytes are refused, because replacement characters would turn Müller
// and Möller into one key.
import { TextDecoder } from 'node:util'

/** The length of the longest byte order mark. */
export const MARK_BYTES_MAX = 4
const LINE_FEED = 0x0a

/** The encodings by their byte order marks, in hex. UTF-32 begins like UTF-16, and is listed only to be refused. */
const MARKS = Object.entries({
  fffe0000: 'utf-32le',
  efbbbf: 'utf-8',
  fffe: 'utf-16le',
  feff: 'utf-16be',
})

/** Decodes the next bytes of a file. A last call without bytes checks that the file ends with a whole character. */
export type Decode = (bytes?: Uint8Array) => string

/** Creates the error for a file. `problem` continues a sentence that begins with the file's name. */
export type Refuse = (problem: string) => Error

/**
 * Returns the decoder of the file that begins with `head`. The text has no byte order mark.
 *
 * @param encoding - a label of `TextDecoder`, for a file without a byte order mark. Default: UTF-8
 */
export function fileDecoder(head: Uint8Array, refuse: Refuse, encoding?: string): Decode {
  const start = Buffer.from(head.subarray(0, MARK_BYTES_MAX)).toString('hex')
  const declared = MARKS.find(([mark]) => start.startsWith(mark))?.[1] ?? encoding
  const label = declared ?? 'UTF-8'
  let decoder: TextDecoder
  try {
    decoder = new TextDecoder(label, { fatal: true })
  } catch {
    throw refuse(`cannot be read as ${JSON.stringify(label)}, which is not a supported encoding`)
  }
  let checksFirstLine = declared === undefined
  return (bytes) => {
    // UTF-16 without a mark can be valid UTF-8, but its separators and line ends have NUL bytes.
    if (checksFirstLine && bytes !== undefined) {
      const end = bytes.indexOf(LINE_FEED)
      checksFirstLine = end === -1
      if (bytes.subarray(0, checksFirstLine ? undefined : end + 2).includes(0))
        throw refuse('is not UTF-8 text, because it has NUL bytes')
    }
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined })
    } catch {
      if (bytes !== undefined) throw refuse(`is not valid ${label}`)
      throw refuse(`ends in the middle of a character, so it is cut off, or is not valid ${label}`)
    }
  }
}

/** Decodes a whole file that is UTF-8, or has a byte order mark. */
export function decodeFile(bytes: Uint8Array, refuse: Refuse): string {
  const decode = fileDecoder(bytes, refuse)
  return decode(bytes) + decode()
}
