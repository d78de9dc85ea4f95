// The remote client of the suite `bulk`. It gives keys and records one form, and checks an export against its own writes.
import assert from 'node:assert/strict'
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { crc32 } from 'node:zlib'
import { createRandom } from '@quorate/core'
import type { Random } from '@quorate/core'
import { STORE, loadBuild, ticketsOf } from './host.ts'
import type { HostSettings } from './host.ts'
import { keyOf, ticketOf } from './tickets.ts'
import type { Data, Ticket } from './tickets.ts'

/** An import refuses existing keys, so the writes beside it go to this many other keys. */
const EXTRA = { keys: 1_000, prefix: 'extra/' }

/** What differs between keys and records. */
export interface Access {
  /** The arguments of `quorate`, before the file. */
  command(verb: 'import' | 'export'): string[]
  lineOf(key: string, ticket: Ticket): string
  /** Resolves with the number of edits that the ticket has now. */
  edit(key: string, n: number): Promise<number>
  each(): AsyncIterable<unknown>
  close(): Promise<void>
}

export async function connectTo(
  addresses: readonly string[],
  plan: Omit<HostSettings, 'data' | 'storage'>,
): Promise<Access> {
  const build = await loadBuild(plan.checkout)
  const { timeoutMs } = plan
  if (plan.kind === 'keys-disk') {
    const kv = await build.connect(addresses)
    return {
      command: (verb) => [verb],
      lineOf: (key, ticket) => JSON.stringify({ key, value: JSON.stringify(ticket) }),
      edit: (key, n) =>
        kv.put(key, JSON.stringify({ ...ticketOf(plan, n), edits: 1 })).then(() => 1),
      each: () => kv.scan({ timeoutMs }),
      close: () => kv.close(),
    }
  }
  const tickets = await build.connectStore(ticketsOf(build, 1), addresses)
  return {
    command: (verb) => ['stores', verb, STORE],
    lineOf: (key, state) => JSON.stringify({ key, state }),
    edit: (key) => tickets.key(key).edit(),
    each: () => tickets.each({ timeoutMs }).dueAt(),
    close: () => tickets.close(),
  }
}

const checksumOf = (key: string, ticket: Ticket): number =>
  crc32(key + JSON.stringify({ ...ticket, edits: 0 }))

/** Random writes, and what the store must contain after them. */
export class Writer {
  /** The acknowledged edits of each key. */
  readonly edits = new Map<string, number>()
  readonly #access: Access
  readonly #data: Data
  readonly #random: Random

  constructor(access: Access, data: Data) {
    this.#access = access
    this.#data = data
    this.#random = createRandom(data.seed)
  }

  async write(isBesideImport: boolean): Promise<void> {
    const n = this.#random.below(isBesideImport ? EXTRA.keys : this.#data.records)
    const key = isBesideImport ? `${EXTRA.prefix}${n}` : keyOf(this.#data, n)
    const edits = await this.#access.edit(key, n)
    this.edits.set(key, Math.max(edits, this.edits.get(key) ?? 0))
  }

  /** Checks the count and the checksum of all tickets, and the acknowledged edits. */
  async checkExport(file: string, version: number): Promise<void> {
    const expected = { count: this.#data.records, checksum: 0, edited: this.edits.size }
    for (let n = 0; n < expected.count; n++) {
      const ticket = ticketOf(this.#data, n)
      if (version === 2) ticket.labels.push('v2')
      expected.checksum ^= checksumOf(keyOf(this.#data, n), ticket)
    }
    const found = { count: 0, checksum: 0, edited: 0 }
    for await (const line of createInterface({ input: createReadStream(file) })) {
      const { key, state, value } = JSON.parse(line) as {
        key: string
        state?: Ticket
        value: string
      }
      const ticket = state ?? (JSON.parse(value) as Ticket)
      if (ticket.edits >= (this.edits.get(key) ?? Infinity)) found.edited++
      if (key.startsWith(EXTRA.prefix)) continue
      found.count++
      found.checksum ^= checksumOf(key, ticket)
    }
    assert.deepEqual(found, expected)
  }
}
