// What a server answers, and how it is written in the two versions of the protocol. Text in replies
// has one character for each byte, so that names and values pass through as they came.

/** A reply. Numbers are integers; a string or bytes are a value; `null` is no value. */
export type Reply =
  | null
  | number
  | bigint
  | string
  | Uint8Array
  | Status
  | Failure
  | Fields
  | Report
  | EncodedList
  | typeof noList
  | readonly Reply[]

/** A list that is not there: what `EXEC` answers where a watched key has changed. */
export const noList: unique symbol = Symbol('no list')

/** A short word of confirmation, such as `OK`. */
export class Status {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** An error; its text begins with a word in capitals that programs can recognise. */
export class Failure {
  /** The text, with one character for each byte. */
  readonly text: string

  constructor(text: string) {
    // An end of a line would be taken for the end of the reply.
    this.text = text.replace(/[\r\n]/g, ' ')
  }
}

/** Names with values: a map in version 3, and in version 2 a list of names and values in turn. */
export class Fields {
  /** The names and values. */
  readonly entries: readonly (readonly [string, Reply])[]

  constructor(entries: readonly (readonly [string, Reply])[]) {
    this.entries = entries
  }
}

/** Text for people, such as that of `INFO`; clients of version 3 show it as it is. */
export class Report {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** The usual confirmation. */
export const ok: Status = new Status('OK')

/** The version of the protocol that a client speaks. */
export type Version = 2 | 3

/** Values from this size on are written without a copy. */
const COPIED_BYTES_MAX = 4_096

/** Text leaves the heap in parts of this size. */
const TEXT_BYTES_MAX = 65_536

/** A list of values that are encoded as they arrive. As objects, short values take many times their bytes. */
export class EncodedList {
  readonly items: ReplyBuffer = new ReplyBuffer()
  count = 0

  push(value: Uint8Array): void {
    this.items.add(value, 2)
    this.count++
  }
}

/** Collects replies for one connection until they are written. */
export class ReplyBuffer {
  #text = ''
  #parts: Uint8Array[] = []
  #bytes = 0

  /** How many bytes wait. */
  get length(): number {
    return this.#bytes + this.#text.length
  }

  add(reply: Reply, version: Version): void {
    if (reply instanceof Uint8Array) return this.#value(reply)
    if (reply instanceof Status) return this.#line(`+${reply.text}`)
    if (reply === null) return this.#line(version === 3 ? '_' : '$-1')
    switch (typeof reply) {
      case 'number':
      case 'bigint':
        return this.#line(`:${reply}`)
      case 'string':
        return this.#line(`$${reply.length}\r\n${reply}`)
      case 'symbol':
        return this.#line(version === 3 ? '_' : '*-1')
      default:
        this.#composed(reply, version)
    }
  }

  /** Takes what waits. */
  take(): readonly Uint8Array[] {
    this.#cut()
    const parts = this.#parts
    this.#parts = []
    this.#bytes = 0
    return parts
  }

  #composed(
    reply: Failure | Fields | Report | EncodedList | readonly Reply[],
    version: Version,
  ): void {
    if (reply instanceof EncodedList) {
      this.#line(`*${reply.count}`)
      this.#cut()
      this.#bytes += reply.items.length
      for (const part of reply.items.take()) this.#parts.push(part)
      return
    }
    if (reply instanceof Failure) return this.#line(`-${reply.text}`)
    if (reply instanceof Report) {
      if (version === 2) return this.add(reply.text, version)
      return this.#line(`=${reply.text.length + 4}\r\ntxt:${reply.text}`)
    }
    if (reply instanceof Fields) {
      const { length } = reply.entries
      this.#line(version === 3 ? `%${length}` : `*${2 * length}`)
      for (const [name, value] of reply.entries) {
        this.add(name, version)
        this.add(value, version)
      }
      return
    }
    this.#line(`*${reply.length}`)
    for (const item of reply) this.add(item, version)
  }

  #value(value: Uint8Array): void {
    this.#text += `$${value.length}\r\n`
    if (value.length <= COPIED_BYTES_MAX) {
      this.#text += Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1')
    } else {
      this.#cut()
      this.#parts.push(value)
      this.#bytes += value.length
    }
    this.#text += '\r\n'
    if (this.#text.length >= TEXT_BYTES_MAX) this.#cut()
  }

  #line(text: string): void {
    this.#text += text
    this.#text += '\r\n'
  }

  #cut(): void {
    if (this.#text === '') return
    this.#parts.push(Buffer.from(this.#text, 'latin1'))
    this.#bytes += this.#text.length
    this.#text = ''
  }
}
