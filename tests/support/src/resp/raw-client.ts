// A connection that shows replies as they were sent, for tests that compare them with those of Redis or
// send what no library would.
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Socket } from 'node:net'

/** A reply: text with one character for each byte and its kind in front, or a list. */
export type Shown = string | readonly Shown[]

/** Reads replies from bytes that are cut anywhere. */
class ReplyReader {
  #text = ''

  push(chunk: Buffer): void {
    this.#text += chunk.toString('latin1')
  }

  /** The next reply, or `undefined` until all of it is there. */
  next(): Shown | undefined {
    const found = this.#read(0)
    if (found === undefined) return undefined
    this.#text = this.#text.slice(found[1])
    return found[0]
  }

  #read(at: number): readonly [Shown, number] | undefined {
    const end = this.#text.indexOf('\r\n', at)
    if (end === -1) return undefined
    const line = this.#text.slice(at, end)
    const kind = line[0] as string
    const after = end + 2
    const count = Number(line.slice(1))
    if ('$='.includes(kind) && count >= 0) {
      if (this.#text.length < after + count + 2) return undefined
      return [`${kind}${this.#text.slice(after, after + count)}`, after + count + 2]
    }
    if (!'*%~>'.includes(kind) || count < 0) return [line, after]
    const items: Shown[] = []
    let next = after
    for (let left = kind === '%' ? 2 * count : count; left > 0; left--) {
      const item = this.#read(next)
      if (item === undefined) return undefined
      items.push(item[0])
      next = item[1]
    }
    return [items, next]
  }
}

/** Commands as clients send them. */
export function encodeCommand(words: readonly (string | Buffer)[]): Buffer {
  const parts = words.flatMap((word) => {
    const bytes = typeof word === 'string' ? Buffer.from(word, 'latin1') : word
    return [Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n')]
  })
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts])
}

/** A connection of a test. */
export class RawClient implements Disposable {
  readonly socket: Socket
  readonly #reader = new ReplyReader()
  #arrived: (() => void) | undefined
  #isClosed = false

  constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => {
      this.#reader.push(chunk)
      this.#arrived?.()
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      this.#isClosed = true
      this.#arrived?.()
    })
  }

  /** The next reply; `undefined` once the connection has ended. */
  async reply(): Promise<Shown | undefined> {
    for (;;) {
      const reply = this.#reader.next()
      if (reply !== undefined || this.#isClosed) return reply
      await new Promise<void>((resolve) => {
        this.#arrived = resolve
      })
    }
  }

  /** Sends one command and waits for its reply. */
  send(...words: readonly (string | Buffer)[]): Promise<Shown | undefined> {
    this.socket.write(encodeCommand(words))
    return this.reply()
  }

  [Symbol.dispose](): void {
    this.socket.destroy()
  }
}

/** Connects to a server of this machine. */
export async function rawClient(port: number): Promise<RawClient> {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  return new RawClient(socket)
}

/** Sends commands at once, and waits for all replies. */
export async function pipeline(
  client: RawClient,
  commands: readonly string[][],
): Promise<unknown[]> {
  client.socket.write(Buffer.concat(commands.map((words) => encodeCommand(words))))
  const replies: unknown[] = []
  while (replies.length < commands.length) replies.push(await client.reply())
  return replies
}

/** Sends commands whose words have no spaces as one pipeline. */
export function sendLines(client: RawClient, ...lines: readonly string[]): Promise<unknown[]> {
  return pipeline(
    client,
    lines.map((line) => line.split(' ')),
  )
}
