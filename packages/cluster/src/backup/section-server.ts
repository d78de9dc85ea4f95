// Runs exports and imports on a host for remote callers. A stream holds one page at a time, so the slower side sets the pace.
import { QuorateError, abortError, encodeUtf8, isQuorateError } from '@quorate/core'
import { fairPool } from '@quorate/core/internal'
import type { CallOptions, FairPool, PoolShare, Timer } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { replyError } from '../protocol/reply.ts'
import { isHoldingSection } from './holds.ts'
import { hasPositions } from './positions.ts'
import type { PositionedSection } from './positions.ts'
import { PAGE_BYTES, pagesOf, recordsOf, transformed } from './records.ts'
import { STATUS, fromJson, response, toJson } from '../protocol/sections.ts'
import type { SectionRequest } from '../protocol/sections.ts'
import { isCutSection } from './section-cut.ts'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from './section.ts'
import type { RestoreRegister } from '../hosts/restore-register.ts'
import { whilePassing } from './closing.ts'

const STREAMS_MAX = 16
const IDLE_MS = 300_000
/** A step that takes longer is reported as pending, so that the caller does not take the host for dead. */
const POLL_MS = 250

type OpenRequest = SectionRequest & { readonly op: 'section-open' }
type Step = (data: Uint8Array | undefined) => Promise<Uint8Array>

interface Stream {
  readonly abort: AbortController
  readonly slot: PoolShare
  readonly next: Step
  idle: Timer
  /** The number and response of the latest step, for retries. */
  step: number
  response: Promise<Uint8Array>
}

/** The open section streams of one host. */
export class SectionServer {
  readonly #host: Pick<Host, 'id' | 'clock' | 'limits'>
  readonly #find: (name: string) => BackupSection | undefined
  readonly #restores: (() => RestoreRegister) | undefined
  readonly #streams = new Map<string, Stream>()
  /** The latest import of each section. */
  readonly #imports = new Map<
    string,
    {
      readonly stream: string
      readonly replaced: string | undefined
      readonly ended: Promise<unknown>
    }
  >()
  readonly #slots: FairPool
  #opened = 0

  constructor(
    host: Pick<Host, 'id' | 'clock' | 'limits'>,
    find: (name: string) => BackupSection | undefined,
    restores?: () => RestoreRegister,
  ) {
    this.#restores = restores
    this.#host = host
    this.#find = find
    this.#slots = fairPool(STREAMS_MAX, host.clock)
  }

  async answer(request: SectionRequest): Promise<Uint8Array> {
    let slot: PoolShare | undefined
    try {
      if (request.op === 'section-open') {
        slot = this.#slots.open(request.user)
        return response(STATUS.more, encodeUtf8(this.#open(request, slot)))
      }
      if (request.op === 'section-step') return await this.#step(request)
      if (request.op === 'section-cut') {
        const { step, timeoutMs } = request
        const section = this.#section(request.section)
        const outcome = isCutSection(section) ? await section.cut(step, { timeoutMs }) : {}
        return response(STATUS.done, toJson(outcome))
      }
      if (request.op === 'section-hold') {
        const section = this.#section(request.section)
        const id = isHoldingSection(section) ? await section.hold(request.step, {}) : undefined
        return response(STATUS.done, encodeUtf8(id ?? ''))
      }
      this.#close(request.stream)
      return response(STATUS.done)
    } catch (error) {
      slot?.close()
      // Its caller must not retry, which would end the newer restore in turn.
      if (
        'stream' in request &&
        [...this.#imports.values()].some(({ replaced }) => replaced === request.stream)
      )
        return response(
          STATUS.failed,
          toJson({ code: 'CONFLICT', message: 'another restore has begun' }),
        )
      const code = isQuorateError(error) ? error.code : 'STATE_MACHINE_FAILED'
      const { message, reason } = replyError(error)
      return response(STATUS.failed, toJson({ code, message, reason }))
    }
  }

  /** Aborts all streams. */
  close(): void {
    for (const id of this.#streams.keys()) this.#close(id)
  }

  #section(name: string): BackupSection {
    const section = this.#find(name)
    if (section !== undefined) return section
    throw new QuorateError('UNAVAILABLE', `host ${this.#host.id} no longer provides it: retry`)
  }

  #open(request: OpenRequest, slot: PoolShare): string {
    const { section: name, mode, overwrite, pass, timeoutMs, pageBytes } = request
    const { id: host, clock, limits } = this.#host
    const section = this.#section(name)
    if (!slot.request(1)) {
      throw new QuorateError(
        'LIMIT_EXCEEDED',
        `host ${host} already runs ${STREAMS_MAX} backups or restores: retry later`,
      )
    }
    const id = `${clock.wallNow()}-${this.#opened++}`
    const abort = new AbortController()
    const { signal } = abort
    const options = { signal, timeoutMs, overwrite, pass }
    const bytesMax = Math.min(pageBytes, PAGE_BYTES, Math.floor(limits.frameBytesMax / 2))
    const next =
      mode === 'export' || mode === 'positions' || mode === 'export-at'
        ? download(
            (input) =>
              transformed(exported(section, request, input, { signal, timeoutMs }), (records) =>
                pagesOf(records, bytesMax),
              ),
            signal,
          )
        : upload(async (records) => {
            if (mode === 'import') return this.#import(id, section, records, options)
            if (mode === 'preview') return section.previewImport?.(records, options)
            for await (const summary of records)
              await section.check(fromJson(summary) as SectionSummary, options)
            return undefined
          }, signal)
    const idle = clock.setTimer(IDLE_MS, () => this.#close(id))
    this.#streams.set(id, {
      abort,
      slot,
      next,
      idle,
      step: -1,
      response: Promise.resolve(response(STATUS.more)),
    })
    return id
  }

  /** Ends the previous import first: its caller may have been killed, and its writes must not mix with those of the retry. */
  #import(
    stream: string,
    section: BackupSection,
    records: AsyncIterable<Uint8Array>,
    options: SectionRestoreOptions,
  ): Promise<void> {
    const previous = this.#imports.get(section.name)
    if (previous !== undefined) this.#close(previous.stream)
    const done = Promise.resolve(previous?.ended).then(async () => {
      const passing = whilePassing(this.#restores?.(), section, records, options.pass)
      await section.import(passing, options)
    })
    this.#imports.set(section.name, {
      stream,
      replaced: previous?.stream,
      ended: done.catch(() => {}),
    })
    return done
  }

  #step({
    stream: id,
    step,
    data,
  }: SectionRequest & { readonly op: 'section-step' }): Promise<Uint8Array> {
    const { id: host, clock } = this.#host
    const stream = this.#streams.get(id)
    if (stream === undefined || (step !== stream.step && step !== stream.step + 1)) {
      const message = `host ${host} has restarted or was idle for ${IDLE_MS / 60_000} minutes: retry`
      throw new QuorateError('UNAVAILABLE', message)
    }
    stream.idle.cancel()
    stream.idle = clock.setTimer(IDLE_MS, () => this.#close(id))
    if (step > stream.step) {
      const page = data && new Uint8Array(data)
      stream.step = step
      stream.response = stream.response.then(() => stream.next(page))
    }
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(POLL_MS, () => resolve(response(STATUS.pending)))
      stream.response.finally(() => timer.cancel()).then(resolve, reject)
    })
  }

  #close(id: string): void {
    const stream = this.#streams.get(id)
    this.#streams.delete(id)
    stream?.slot.close()
    stream?.idle.cancel()
    stream?.abort.abort()
  }
}

/**
 * The records that a request reads. This is no generator, because a shard captures its state in the call of `export`,
 * which must therefore not wait for the first read.
 */
function exported(
  section: BackupSection,
  { mode, captured, hold }: OpenRequest,
  input: AsyncIterable<Uint8Array>,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  if (mode === 'positions') return positionsOf(section, options)
  if (mode === 'export-at' && hasPositions(section)) return exportedAt(section, input, options)
  if (isHoldingSection(section)) return section.export({ ...options, hold })
  return isCutSection(section) ? section.export(options, captured) : section.export(options)
}

/** A section without positions has empty ones. */
async function* positionsOf(
  section: BackupSection,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  if (hasPositions(section)) yield await section.readPositions(options)
  return { counts: {} }
}

async function* exportedAt(
  section: PositionedSection,
  input: AsyncIterable<Uint8Array>,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  for await (const positions of input) return yield* section.exportAt(positions, options)
  return yield* section.export(options)
}

/** Collects the pages of the steps that have data. Each later step reads a page of `produce`. */
function download(
  produce: (input: AsyncIterable<Uint8Array>) => AsyncGenerator<Uint8Array, unknown>,
  signal: AbortSignal,
): Step {
  const received: Uint8Array[] = []
  async function* input(): AsyncGenerator<Uint8Array> {
    yield* received
  }
  const pages = produce(recordsOf(input()))
  signal.addEventListener('abort', () => void pages.return(undefined).catch(() => {}), {
    once: true,
  })
  return async (data) => {
    if (data !== undefined) {
      received.push(data)
      return response(STATUS.more)
    }
    const next = await pages.next()
    // An export that was ended early must not look complete.
    if (signal.aborted) throw abortError(signal, 'the export')
    return next.done === true
      ? response(STATUS.done, toJson(next.value))
      : response(STATUS.more, next.value)
  }
}

/** Starts `consume` at the first step. Each step resolves when `consume` asks for the next page or has finished. */
function upload(
  consume: (records: AsyncIterable<Uint8Array>) => Promise<unknown>,
  signal: AbortSignal,
): Step {
  let page: Uint8Array | undefined
  let finished: Promise<Uint8Array> | undefined
  let hasFinished = false
  let respond: (reply: Uint8Array | Promise<Uint8Array>) => void
  let wake = (): void => {}
  signal.addEventListener('abort', () => wake(), { once: true })
  async function* pages(): AsyncGenerator<Uint8Array> {
    while (page !== undefined && !signal.aborted) {
      yield page
      if (signal.aborted) break
      respond(response(STATUS.more))
      await new Promise<void>((resolve) => (wake = resolve))
    }
    if (signal.aborted) throw abortError(signal, 'the restore')
  }
  function start(): Promise<Uint8Array> {
    const result = consume(recordsOf(pages())).then((value) =>
      response(STATUS.done, toJson(value ?? null)),
    )
    const finish = (): void => {
      hasFinished = true
      respond(result)
    }
    result.then(finish, finish)
    return result
  }
  return (data) =>
    new Promise((resolve) => {
      page = data
      respond = resolve
      finished ??= start()
      if (hasFinished) resolve(finished)
      else wake()
    })
}
