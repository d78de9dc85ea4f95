// Bytes of a file as text, without a character guessed: what is not in the encoding ends the reading
// with the byte and where it is. Replacement characters would turn Müller and Möller into one key.
import { constants, isAscii, isUtf8 } from 'node:buffer'
import { TextDecoder } from 'node:util'
import { CommandEnd } from '../../process/exit-codes.ts'
import { openSource } from './open-source.ts'

/** The encoding of a text, as far as it is known before reading. */
interface DecodeOptions {
  /** The name of the file, for messages. */
  readonly name: string
  /** Any label of `TextDecoder`. Default: by the byte order mark, or UTF-8. */
  readonly encoding?: string | undefined
  /** Called with what may be wrong. */
  onNote?: ((note: string) => void) | undefined
}

const MARKS: readonly (readonly [encoding: string | undefined, ...bytes: number[]])[] = [
  // UTF-32 begins like UTF-16, so it comes first.
  [undefined, 0xff, 0xfe, 0, 0],
  [undefined, 0, 0, 0xfe, 0xff],
  ['utf-8', 0xef, 0xbb, 0xbf],
  ['utf-16le', 0xff, 0xfe],
  ['utf-16be', 0xfe, 0xff],
]
/** So many bytes decide the encoding. */
const HEAD_BYTES = 512

/**
 * The text of a source, in pieces, without its byte order mark. The mark counts for more than `encoding`.
 *
 * @throws CommandEnd `usage` for an unknown encoding, and for bytes that are not in it
 */
export async function* decodeText(
  source: AsyncIterable<Uint8Array>,
  options: DecodeOptions,
): AsyncGenerator<string> {
  let decoder: Decoder | undefined
  let head: Buffer = Buffer.alloc(0)
  const noteLost = lostLetters(options)
  for await (const chunk of source) {
    if (decoder !== undefined) {
      yield noteLost(decoder.decode(chunk), decoder)
      continue
    }
    head = Buffer.concat([head, chunk])
    if (head.length < HEAD_BYTES) continue
    decoder = begin(head, options)
    yield noteLost(decoder.decode(head.subarray(decoder.markBytes)), decoder)
  }
  if (decoder === undefined) {
    decoder = begin(head, options)
    yield noteLost(decoder.decode(head.subarray(decoder.markBytes)), decoder)
  }
  yield decoder.end()
}

/** Returns texts unchanged, and notes the first one in which another program has replaced letters. */
function lostLetters({ name, onNote }: DecodeOptions): (text: string, decoder: Decoder) => string {
  let isNoted = onNote === undefined
  return (text, { line }) => {
    const at = isNoted ? -1 : text.indexOf('\uFFFD')
    if (at === -1) return text
    isNoted = true
    const below = text.slice(at).split('\n').length - 1
    onNote?.(
      `${name}, line ${line - below}: another program has replaced a letter with U+FFFD; if there is an older copy, load that`,
    )
    return text
  }
}

/**
 * The whole text of a file, or of standard input for `-`; compressed ones are unpacked.
 *
 * @param charactersMax - a longer text is refused; default: what a string can hold
 * @throws CommandEnd `usage` where it cannot be read
 */
export async function readText(
  path: string,
  encoding?: string,
  charactersMax: number = constants.MAX_STRING_LENGTH,
): Promise<string> {
  const { name, bytes } = await openSource(path)
  const parts: string[] = []
  let characters = 0
  for await (const part of decodeText(bytes, { name, encoding })) {
    characters += part.length
    if (characters > charactersMax) {
      throw new CommandEnd(
        'usage',
        `${name} is longer than ${charactersMax} characters, the most that is read at once: split it`,
      )
    }
    parts.push(part)
  }
  return parts.join('')
}

interface Decoder {
  readonly markBytes: number
  /** The line on which the decoded text ends. */
  readonly line: number
  decode(bytes: Uint8Array): string
  end(): string
}

function begin(head: Uint8Array, { name, encoding, onNote }: DecodeOptions): Decoder {
  const mark = MARKS.find(([, ...bytes]) => bytes.every((byte, at) => head[at] === byte))
  if (mark !== undefined && mark[0] === undefined) {
    throw new CommandEnd('usage', `${name} is UTF-32, which is not supported: save it as UTF-8`)
  }
  const markBytes = mark === undefined ? 0 : mark.length - 1
  const label = mark?.[0] ?? encoding?.toLowerCase() ?? 'utf-8'
  if (mark === undefined && encoding === undefined) refuseWideText(head, name)
  if (label === 'utf-8' || label === 'utf8') return new Utf8Decoder(name, markBytes)
  return new LabelledDecoder(name, markBytes, label, onNote)
}

/**
 * UTF-16 without a mark can be well-formed UTF-8: every other byte of Latin, Greek and Cyrillic letters is the
 * code of a control character. So can ISO-2022-JP, which changes its alphabet with escapes.
 */
function refuseWideText(bytes: Uint8Array, name: string): void {
  const head = asBuffer(bytes).subarray(0, HEAD_BYTES)
  const controls = [0, 1].map((odd) => head.filter((byte, at) => byte < 9 && at % 2 === odd).length)
  const [even = 0, odd = 0] = controls
  const isWide =
    head.length > 1 &&
    Math.max(even, odd) * 4 >= head.length &&
    Math.min(even, odd) * 8 <= head.length
  const isJapanese = head.includes('\x1b$B') || head.includes('\x1b$@')
  if (!isWide && !isJapanese) return
  const encoding = isWide ? (odd > even ? 'utf-16le' : 'utf-16be') : 'iso-2022-jp'
  const at = head.findIndex((byte) => (isWide ? byte < 9 : byte === 0x1b))
  const what = isWide ? 'UTF-16 without a byte order mark' : 'ISO-2022-JP'
  throw new CommandEnd(
    'usage',
    `${name} is not UTF-8: byte 0x${hex(head[at] as number)} at offset ${at}, line 1. It looks like ${what}: use --encoding ${encoding}`,
  )
}

class Utf8Decoder implements Decoder {
  readonly markBytes: number
  readonly #name: string
  #rest: Buffer = Buffer.alloc(0)
  #offset: number
  line = 1

  constructor(name: string, markBytes: number) {
    this.#name = name
    this.markBytes = markBytes
    this.#offset = markBytes
  }

  decode(bytes: Uint8Array): string {
    const all = this.#rest.length === 0 ? asBuffer(bytes) : Buffer.concat([this.#rest, bytes])
    const end = all.length - cutBytes(all)
    const whole = all.subarray(0, end)
    if (!isUtf8(whole)) throw this.#error(whole, invalidAt(whole))
    this.#rest = Buffer.from(all.subarray(end))
    this.#offset += whole.length
    this.line += lineFeeds(whole)
    return whole.toString('utf8')
  }

  end(): string {
    if (this.#rest.length > 0) throw this.#error(this.#rest, 0)
    return ''
  }

  #error(bytes: Buffer, at: number): CommandEnd {
    const byte = bytes[at] as number
    const line = this.line + lineFeeds(bytes.subarray(0, at))
    const letter = new TextDecoder('windows-1252').decode(Uint8Array.of(byte))
    const guess = /\p{L}|\p{Sc}/u.test(letter)
      ? ` In windows-1252, as spreadsheets on Windows save, it is "${letter}": use --encoding windows-1252`
      : ' Name its encoding with --encoding'
    return new CommandEnd(
      'usage',
      `${this.#name} is not UTF-8: byte 0x${hex(byte)} at offset ${this.#offset + at}, line ${line}.${guess}`,
    )
  }
}

class LabelledDecoder implements Decoder {
  readonly markBytes: number
  readonly #name: string
  readonly #label: string
  readonly #decoder: TextDecoder
  readonly #onNote: DecodeOptions['onNote']
  #offset: number
  #hasLetters = false
  line = 1

  constructor(name: string, markBytes: number, label: string, onNote: DecodeOptions['onNote']) {
    this.#onNote = onNote
    this.#name = name
    this.#label = label
    this.markBytes = markBytes
    this.#offset = markBytes
    try {
      this.#decoder = new TextDecoder(label, { fatal: true, ignoreBOM: true })
    } catch {
      throw new CommandEnd(
        'usage',
        `the encoding ${JSON.stringify(label)} is unknown; known ones are, for example, windows-1252, utf-16le and shift_jis`,
      )
    }
  }

  decode(bytes: Uint8Array): string {
    const text = this.#run(bytes, () => this.#decoder.decode(bytes, { stream: true }))
    this.#compare(asBuffer(bytes))
    this.#offset += bytes.length
    this.line += text.split('\n').length - 1
    return text
  }

  end(): string {
    return this.#run(new Uint8Array(0), () => this.#decoder.decode())
  }

  #run(bytes: Uint8Array, decode: () => string): string {
    try {
      return decode()
    } catch {
      const at = this.#firstWrong(bytes)
      const byte = bytes[at]
      const what = byte === undefined ? 'it ends inside a character' : `byte 0x${hex(byte)}`
      const line = this.line + lineFeeds(asBuffer(bytes.subarray(0, at)))
      throw new CommandEnd(
        'usage',
        `${this.#name} is not ${this.#label}: ${what} at offset ${this.#offset + at}, line ${line}. Name another encoding with --encoding`,
      )
    }
  }

  /** Letters that are well-formed UTF-8 are hardly ever anything else: another encoding turns ü into Ã¼. */
  #compare(bytes: Buffer): void {
    if (this.#hasLetters || this.#decoder.encoding.startsWith('utf-16') || isAscii(bytes)) return
    const at = bytes.findIndex((byte) => byte >= 0x80)
    const end = bytes.length - cutBytes(bytes)
    if (end <= at) return
    this.#hasLetters = true
    if (!isUtf8(bytes.subarray(at, end))) return
    const line = this.line + lineFeeds(bytes.subarray(0, at))
    this.#onNote?.(
      `${this.#name}, line ${line}: this looks like UTF-8, and --encoding ${this.#label} would garble it; leave --encoding out`,
    )
  }

  /** A decoder does not report the position of an error: another one gets the bytes one by one. */
  #firstWrong(bytes: Uint8Array): number {
    const decoder = new TextDecoder(this.#label, { fatal: true, ignoreBOM: true })
    for (let at = 0; at < bytes.length; at++) {
      try {
        decoder.decode(bytes.subarray(at, at + 1), { stream: true })
      } catch {
        return at
      }
    }
    return bytes.length
  }
}

/** How many bytes at the end begin an incomplete character. */
function cutBytes(bytes: Uint8Array): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes[bytes.length - back] as number
    if (byte >= 0xc0) return lengthAt(byte) > back ? back : 0
    if (byte < 0x80) return 0
  }
  return 0
}

function invalidAt(bytes: Buffer): number {
  let at = 0
  while (at < bytes.length) {
    const length = lengthAt(bytes[at] as number)
    if (!isUtf8(bytes.subarray(at, at + length))) return at
    at += length
  }
  return at
}

/** How long a character is that begins with a byte. */
function lengthAt(byte: number): number {
  if (byte < 0xc0) return 1
  return byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
}

function lineFeeds(bytes: Buffer): number {
  let count = 0
  for (let at = bytes.indexOf(10); at !== -1; at = bytes.indexOf(10, at + 1)) count++
  return count
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

function hex(byte: number): string {
  return byte.toString(16).padStart(2, '0')
}
