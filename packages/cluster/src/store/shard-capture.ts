// A replica's side of the cut of a backup: it pauses the shard's writes, and holds captures of its state. A capture copies
// nothing up front, and keeps only the values that are overwritten. It is read as a stream, which expires when idle.
import { QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { CallOptions, Replica } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { MOVED, inTurns } from '@quorate/runtime/internal'
import type { ProgramMachine } from '@quorate/runtime/internal'
import { PAGE_BYTES } from '../backup/records.ts'
import { bodyOf } from '../backup/remote-section.ts'
import { SectionServer } from '../backup/section-server.ts'
import type { BackupSection } from '../backup/section.ts'
import { WritePause, pausedError } from '../backup/write-pause.ts'
import { decodeWithData } from '../protocol/admin.ts'
import { isSectionRequest } from '../protocol/request-checks.ts'
import { toJson } from '../protocol/sections.ts'
import type { CapturedShard, SectionRequest } from '../protocol/sections.ts'
import { sliced } from './restorable-machine.ts'

/** The body of a request that has the tag `TAGS.capture`. */
export type CaptureRequest =
  | SectionRequest
  /** Responds with a {@link CapturedShard}, without its `shard`. */
  | { readonly op: 'capture'; readonly cut: number; readonly pauseMs: number }
  /** Ends the pause, and responds with the shard's current revision. */
  | { readonly op: 'verify'; readonly cut: number }

export class ShardCaptures {
  readonly #host: Host
  readonly #machine: ProgramMachine
  readonly #pause: WritePause
  readonly #streams: SectionServer
  #writes = 0

  constructor(host: Host, machine: ProgramMachine) {
    this.#host = host
    this.#machine = machine
    this.#pause = new WritePause(host.clock)
    this.#streams = new SectionServer(host, (cut) => this.#sectionOf(cut))
  }

  /** Runs a write of `bytes`, after the pause if there is one. */
  readonly admit = async <T>(bytes: number, write: () => Promise<T>): Promise<T> => {
    if (this.#pause.isActive)
      await new Promise<void>((go, refuse) => this.#pause.hold(bytes, go) || refuse(pausedError()))
    this.#writes++
    try {
      return await write()
    } finally {
      this.#writes--
    }
  }

  async answer(
    body: Uint8Array,
    replica: Replica,
    timeoutMs: number,
    checkOpen: () => void,
  ): Promise<Uint8Array> {
    const request = decodeWithData(body) as CaptureRequest
    if (isSectionRequest(request)) return this.#streams.answer(request)
    const { cut } = request
    const machine = this.#machine
    let isHeld = false
    try {
      // A capture needs no read barrier, because a stale one fails its verification.
      if (request.op === 'verify') await replica.readBarrier('quorum', { timeoutMs })
      else {
        this.#pause.begin(cut, request.pauseMs)
        await this.#pause.drain(cut, () => this.#writes > 0, this.#host.clock.now() + timeoutMs / 2)
      }
      while (machine.applying !== undefined) await machine.applying
      checkOpen()
      if (machine.handover?.stage === 'filling')
        throw new QuorateError('UNAVAILABLE', 'the shard is still receiving its records')
      if (machine.handover !== undefined) return encodeUtf8(MOVED)
      const revision = machine.ledger?.revision ?? 0
      if (request.op === 'verify') return toJson(revision)
      const captured = await this.#capture(cut, revision, timeoutMs)
      isHeld = true
      return toJson(captured)
    } finally {
      if (!isHeld) this.#pause.end(cut)
    }
  }

  close(): void {
    this.#streams.close()
    this.#pause.endAll()
  }

  /** Captures the state before it returns its promise. */
  async #capture(
    cut: number,
    revision: number,
    timeoutMs: number,
  ): Promise<Omit<CapturedShard, 'shard'>> {
    const { ledger, callers, tree } = this.#machine
    const { id: host, limits } = this.#host
    const facts = { host, revision, version: ledger?.version, bytes: tree.bytes }
    const hasCallers = callers.exist
    const opened = await this.#streams.answer({
      op: 'section-open',
      section: `${cut}`,
      mode: 'export',
      overwrite: false,
      pageBytes: Math.floor(limits.commandBytesMax / 2),
      timeoutMs,
    })
    return { ...facts, hasCallers, stream: decodeUtf8(bodyOf(`host ${host}`, opened)) }
  }

  /** The source of a stream, which is named after its cut. The end of the stream also ends that cut's pause. */
  #sectionOf(cut: string): BackupSection {
    const refuse = (): Promise<never> =>
      Promise.reject(new QuorateError('NOT_SUPPORTED', 'a shard is restored through its log'))
    const capture = ({ signal }: CallOptions): ReturnType<BackupSection['export']> => {
      const records = this.#machine.records.size
      const lines = this.#machine.snapshot()
      const { clock } = this.#host
      signal?.addEventListener('abort', () => {
        this.#pause.end(Number(cut))
        // The stream's own generators pass their end on only once they have been read.
        const reader =
          Symbol.iterator in lines ? lines[Symbol.iterator]() : lines[Symbol.asyncIterator]()
        Promise.resolve(reader.return?.()).catch(() => {})
      })
      return (async function* () {
        yield* sliced(inTurns(clock, lines), PAGE_BYTES)
        return { counts: { records } }
      })()
    }
    return { name: cut, export: capture, check: refuse, import: refuse }
  }
}
