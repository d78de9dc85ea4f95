// Reads the commands of a client from chunks that are cut anywhere, in memory that grows only with
// bytes that have arrived. What is over a limit is skipped as it arrives, and refused.
import { splitInline } from './inline.ts'

/** A command as it was sent: its name, then its arguments. */
export type Arguments = readonly [Buffer, ...Buffer[]]

/** What a client sent: a command, or one that was skipped, with why. */
export type Request =
  | { readonly args: Arguments; readonly bytes: number }
  | { readonly refused: string; readonly bytes: number }

/** What may be sent. */
export interface RequestLimits {
  /** Most bytes of one argument. */
  readonly argumentBytesMax: number
  /** Most arguments of one command. */
  readonly argumentsMax: number
  /** Most bytes of all arguments of one command. */
  readonly commandBytesMax: number
}

/** Bytes that are no commands: the connection has to end after this message. */
export class ProtocolError extends Error {}

/** Longest command without a length in front, and longest header, as in Redis. */
const LINE_BYTES_MAX = 65_536
/** Longest argument that is skipped rather than answered with the end of the connection: the limit of Redis. */
const SKIPPED_BYTES_MAX = 536_870_912
const CR = 13
const LF = 10
const ASTERISK = 42
const DOLLAR = 36
const ZERO = 48
const NOTHING = Buffer.alloc(0)

/** Reads commands; give it chunks, and take what is complete. */
export class RequestParser {
  /** What may be sent from the next command on. */
  limits: RequestLimits
  #buffer: Buffer = NOTHING
  /** What is read next, and where the bytes that have arrived end. */
  #at = 0
  #end = 0
  /** Whether bytes may be added to the buffer behind its end. */
  #isOwn = false
  /** How far the current line has been searched for its end. */
  #searched = 0
  /** Whether a command has begun. */
  #isOpen = false
  #args: Buffer[] = []
  /** Arguments that the current command still lacks. */
  #missing = 0
  /** The length of the next argument, once its header was read. */
  #length: number | undefined
  #bytes = 0
  #skip = 0
  #refused: string | undefined

  constructor(limits: RequestLimits) {
    this.limits = limits
  }

  /** The number of bytes that have arrived and were not taken. */
  get waiting(): number {
    return this.#end - this.#at
  }

  /** The bytes that the incomplete command has announced so far; 0 if it is being skipped. */
  get announced(): number {
    return this.#refused === undefined ? this.#bytes : 0
  }

  /** Adds bytes. The chunk belongs to the parser, and to the commands that are taken from it. */
  push(chunk: Buffer): void {
    const rest = this.#end - this.#at
    if (rest === 0) {
      this.#buffer = chunk
      this.#isOwn = false
      this.#at = 0
      this.#end = chunk.length
      this.#searched = 0
      return
    }
    // Commands that were taken refer to what is before the end: nothing there is written again.
    if (!this.#isOwn || this.#buffer.length - this.#end < chunk.length) {
      const grown = Buffer.allocUnsafeSlow(2 * (rest + chunk.length))
      this.#buffer.copy(grown, 0, this.#at, this.#end)
      this.#searched = Math.max(0, this.#searched - this.#at)
      this.#buffer = grown
      this.#isOwn = true
      this.#at = 0
      this.#end = rest
    }
    chunk.copy(this.#buffer, this.#end)
    this.#end += chunk.length
  }

  /**
   * Takes the next command; `undefined` until more bytes arrive.
   *
   * @throws ProtocolError after which nothing can be read
   */
  next(): Request | undefined {
    for (;;) {
      if (!this.#skipped()) return undefined
      if (this.#missing > 0) {
        if (!this.#argument()) return undefined
        continue
      }
      if (this.#isOpen) return this.#take()
      if (this.#at === this.#end) return undefined
      const count = this.#plainHeader(ASTERISK)
      if (count !== undefined) {
        this.#open(count)
        continue
      }
      const isCounted = this.#buffer[this.#at] === ASTERISK
      const line = this.#line(isCounted)
      if (line === undefined) return undefined
      if (isCounted) {
        this.#open(numberIn(line))
        continue
      }
      const args = splitInline(line)
      if (args === undefined) throw new ProtocolError('unbalanced quotes in request')
      // An empty line is no command.
      if (args.length > 0) return { args: args as [Buffer], bytes: line.length }
    }
  }

  #take(): Request {
    const bytes = this.#bytes
    const refused = this.#refused
    const args = this.#args as [Buffer]
    this.#args = []
    this.#bytes = 0
    this.#refused = undefined
    this.#isOpen = false
    // An idle connection must not keep the buffer of a large command.
    if (this.#isOwn && this.#at === this.#end) this.push(NOTHING)
    return refused === undefined ? { args, bytes } : { refused, bytes }
  }

  /** Drops what has arrived of a skipped argument; returns whether that was all. */
  #skipped(): boolean {
    if (this.#skip === 0) return true
    const now = Math.min(this.#skip, this.#end - this.#at)
    this.#at += now
    this.#skip -= now
    return this.#skip === 0
  }

  /** Reads one argument, or its header; returns `false` until more bytes arrive. */
  #argument(): boolean {
    if (this.#length === undefined) {
      let given = this.#plainHeader(DOLLAR)
      if (given === undefined) {
        const line = this.#line(true)
        if (line === undefined) return false
        if (line[0] !== DOLLAR)
          throw new ProtocolError(`expected '$', got '${String.fromCharCode(line[0] ?? 32)}'`)
        given = numberIn(line)
      }
      this.#length = this.#argumentLength(given)
    }
    const length = this.#length
    if (this.#refused !== undefined) {
      this.#skip = length + 2
      this.#length = undefined
      this.#missing--
      return true
    }
    if (this.#end - this.#at < length + 2) return false
    const end = this.#at + length
    if (this.#buffer[end] !== CR || this.#buffer[end + 1] !== LF) {
      throw new ProtocolError('an argument is longer than its length says')
    }
    this.#args.push(this.#buffer.subarray(this.#at, end))
    this.#at = end + 2
    this.#length = undefined
    this.#missing--
    return true
  }

  /** Takes a complete header of up to nine digits without allocating, and leaves any other in place. */
  #plainHeader(marker: number): number | undefined {
    const buffer = this.#buffer
    if (buffer[this.#at] !== marker) return undefined
    let value = 0
    for (let at = this.#at + 1; at + 1 < this.#end && at <= this.#at + 10; at++) {
      const byte = buffer[at] as number
      if (byte === CR && buffer[at + 1] === LF && at > this.#at + 1) {
        this.#at = at + 2
        return value
      }
      if (byte < ZERO || byte > ZERO + 9) break
      value = 10 * value + byte - ZERO
    }
    return undefined
  }

  #argumentLength(length: number | undefined): number {
    const { argumentBytesMax, commandBytesMax } = this.limits
    if (length === undefined || length < 0 || length > SKIPPED_BYTES_MAX) {
      throw new ProtocolError('invalid bulk length')
    }
    this.#bytes += length
    if (length > argumentBytesMax) {
      this.#refuse(`an argument has at most ${argumentBytesMax} bytes, got ${length}`)
    } else if (this.#bytes > commandBytesMax) {
      this.#refuse(`the arguments of a command have at most ${commandBytesMax} bytes together`)
    }
    return length
  }

  #refuse(why: string): void {
    this.#refused ??= why
    this.#args = []
  }

  #open(count: number | undefined): void {
    const { argumentsMax } = this.limits
    if (count !== undefined && count <= argumentsMax) {
      this.#missing = Math.max(0, count)
      this.#isOpen = count > 0
      return
    }
    throw new ProtocolError(
      count === undefined
        ? 'invalid multibulk length'
        : `invalid multibulk length: a command has at most ${argumentsMax} arguments`,
    )
  }

  /** Takes a line without its end, which a plain line may have without a carriage return. */
  #line(isHeader: boolean): Buffer | undefined {
    const from = Math.max(this.#at, this.#searched)
    const found = this.#buffer.subarray(0, this.#end).indexOf(LF, from)
    const length = (found === -1 ? this.#end : found) - this.#at
    if (length > LINE_BYTES_MAX) {
      throw new ProtocolError(isHeader ? 'too big count string' : 'too big inline request')
    }
    if (found === -1) {
      this.#searched = this.#end
      return undefined
    }
    const hasReturn = found > this.#at && this.#buffer[found - 1] === CR
    if (isHeader && !hasReturn) throw new ProtocolError('a line of a header ends with CR LF')
    const line = this.#buffer.subarray(this.#at, hasReturn ? found - 1 : found)
    this.#at = found + 1
    return line
  }
}

/** The whole number behind the first byte of a header. */
function numberIn(line: Buffer): number | undefined {
  if (line.length < 2 || line.length > 21) return undefined
  const text = line.toString('latin1', 1)
  return /^-?\d+$/.test(text) ? Number(text) : undefined
}
