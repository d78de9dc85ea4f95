// The target of a copy: fences it against earlier attempts, installs pieces in order, and opens it.
import { defined } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { ByteRange, SentEntry, TransferStep } from '../../machine/range-transfer-command.ts'
import type { DoneResult } from '../../routing/router.ts'
import { CALL, readLastKey, readPage } from './context.ts'
import type { CopyContext, SentPage } from './context.ts'

/** Most entries of one piece, and most bytes of it: no more than half of what a command may have. */
const PIECE_ENTRIES = 1_024
const PIECE_BYTES = 262_144
/** Bytes that an entry needs in a command besides its key and value. */
const ENTRY_OVERHEAD_BYTES = 24

/** One target in one attempt. Several sources may send to it at once. */
export class Receiver {
  readonly shard: ShardId
  readonly #context: CopyContext
  readonly #handover: number
  readonly #copying: CallOptions
  #token: number | undefined
  #piece = 0
  /** The last piece, which is installed while the next page is read. It fails if an earlier one has. */
  #installing: Promise<unknown> | undefined

  constructor(context: CopyContext, shard: ShardId, handover: number, copying: CallOptions) {
    this.shard = shard
    this.#context = context
    this.#handover = handover
    this.#copying = copying
  }

  /** Makes the shard refuse the pieces of earlier attempts. It keeps the keys that they have installed. */
  async fence(range: ByteRange): Promise<void> {
    const receive = { type: 'receive', handover: this.#handover, ...range } as const
    this.#token ??= (await this.#propose(receive, CALL)).revision
  }

  /** Resolves once the last piece is in flight. `beforePiece` may delay each piece. */
  async send(
    entries: readonly SentEntry[],
    beforePiece?: (bytes: number) => Promise<void>,
  ): Promise<void> {
    const bytesMax = Math.min(PIECE_BYTES, this.#context.commandBytesMax / 2)
    for (const { bytes, entries: some } of pieces(entries, bytesMax)) {
      await beforePiece?.(bytes)
      const install = {
        type: 'install',
        ...this.#names(),
        piece: ++this.#piece,
        entries: some,
      } as const
      const previous = Promise.resolve(this.#installing)
      this.#installing = previous.then(() => this.#propose(install, this.#copying))
      // The next step reports a failure.
      this.#installing.catch(() => {})
      await previous
    }
  }

  /** Waits until the shard has all pieces that were sent. */
  async installed(): Promise<void> {
    await this.#installing
  }

  /** The first keys of a range, with their versions and expiries. */
  async page(range: ByteRange): Promise<SentPage> {
    await this.#installing
    return readPage(this.#context, this.shard, range, true, this.#copying)
  }

  async lastKey(range: ByteRange): Promise<Uint8Array | undefined> {
    await this.#installing
    return readLastKey(this.#context, this.shard, range, this.#copying)
  }

  /** Lets the shard serve its keys, with revisions above `floor`, and with at least the epoch `next`. */
  async open(from: ShardId, floor: number, next: number): Promise<void> {
    await this.#propose({ type: 'own', ...this.#names(), next, from, revision: floor }, CALL)
  }

  #names(): { readonly handover: number; readonly token: number } {
    return { handover: this.#handover, token: defined(this.#token, 'the fence comes first') }
  }

  #propose(step: TransferStep, options: CallOptions): Promise<DoneResult> {
    const { router } = this.#context
    return router.propose(step, router.routes.route(this.shard), options)
  }
}

interface Piece {
  readonly entries: readonly SentEntry[]
  /** Bytes of their keys and values. */
  readonly bytes: number
}

/** Entries in portions that fit into a command each, one larger entry excepted. */
function* pieces(entries: readonly SentEntry[], bytesMax: number): Generator<Piece> {
  let some: SentEntry[] = []
  let bytes = 0
  for (const entry of entries) {
    const size = entry.key.length + (entry.stored?.value.length ?? 0)
    const inAll = bytes + size + (some.length + 1) * ENTRY_OVERHEAD_BYTES
    if (some.length === PIECE_ENTRIES || (some.length > 0 && inAll > bytesMax)) {
      yield { entries: some, bytes }
      some = []
      bytes = 0
    }
    some.push(entry)
    bytes += size
  }
  if (some.length > 0) yield { entries: some, bytes }
}
