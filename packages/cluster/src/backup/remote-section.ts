// A section that runs on another host, behind the same interface as a local section.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions } from '@quorate/core'
import type { Discarded } from './api.ts'
import { PAGE_BYTES, pagesOf, recordsOf, transformed } from './records.ts'
import type { ReplyError } from '../protocol/reply.ts'
import { STATUS, fromJson, toJson } from '../protocol/sections.ts'
import type { Captured, CutOutcome, SectionRequest } from '../protocol/sections.ts'
import type { HeldOptions, HoldingSection } from './holds.ts'
import type { PositionedSection } from './positions.ts'
import type { CutSection } from './section-cut.ts'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from './section.ts'

const CLOSE_TIMEOUT_MS = 1_000
const TIMEOUT_MAX_MS = 86_400_000
/** A step of a cut has its time in this many parts, so that the host answers before the caller takes it for dead. */
const CUT_TRIES = 5
const CUT_TRY_MS = { min: 800, max: 12_000 }

type Send = (request: SectionRequest, options: CallOptions) => Promise<Uint8Array>

/** All that a section of another host may offer. */
export type RemoteSection = Omit<CutSection, 'clock'> &
  Pick<HoldingSection, 'hold'> &
  Pick<PositionedSection, 'readPositions' | 'exportAt'>

/** Returns the body of a response, or throws the error that it reports. */
export function bodyOf(name: string, reply: Uint8Array): Uint8Array {
  const body = reply.subarray(1)
  if (reply[0] !== STATUS.failed) return body
  const { code, message, reason } = fromJson(body) as Pick<
    ReplyError,
    'code' | 'message' | 'reason'
  >
  throw new QuorateError(code, `${name}: ${message}`, { details: reason ? { reason } : {} })
}

async function call(
  name: string,
  send: Send,
  request: SectionRequest,
  { signal, timeoutMs }: CallOptions,
): Promise<{ isDone: boolean; body: Uint8Array }> {
  // A host that reports a step as pending has its page.
  const poll = request.op === 'section-step' ? { ...request, data: undefined } : request
  let reply = await send(request, { signal, timeoutMs })
  while (reply[0] === STATUS.pending) reply = await send(poll, { signal, timeoutMs })
  return { isDone: reply[0] === STATUS.done, body: bodyOf(name, reply) }
}

async function close(send: Send, stream: string): Promise<void> {
  // Otherwise the host closes the stream once it is idle.
  await send({ op: 'section-close', stream }, { timeoutMs: CLOSE_TIMEOUT_MS }).catch(() => {})
}

/** Sends the pages of `input` to an open export, yields its records, and closes its stream. */
export function readStream(
  name: string,
  send: Send,
  stream: string,
  options: CallOptions,
  input: AsyncIterable<Uint8Array> | Iterable<Uint8Array> = [],
): AsyncGenerator<Uint8Array, SectionSummary> {
  async function* pages(): AsyncGenerator<Uint8Array, SectionSummary> {
    try {
      let step = 0
      for await (const data of input)
        await call(name, send, { op: 'section-step', stream, step: step++, data }, options)
      for (; ; step++) {
        const request = { op: 'section-step', stream, step } as const
        const { isDone, body } = await call(name, send, request, options)
        if (isDone) return fromJson(body) as SectionSummary
        yield body
      }
    } finally {
      await close(send, stream)
    }
  }
  return transformed(pages(), recordsOf)
}

/**
 * A section of the host that `send` reaches.
 *
 * @param requestBytesMax - the size limit of one request or response
 */
export function remoteSection(
  { name, keys, covers }: Pick<BackupSection, 'name' | 'keys' | 'covers'>,
  send: Send,
  requestBytesMax: number,
): RemoteSection {
  const pageBytes = Math.min(PAGE_BYTES, Math.floor(requestBytesMax / 2))

  async function open(
    mode: Extract<SectionRequest, { op: 'section-open' }>['mode'],
    options: SectionRestoreOptions & HeldOptions,
    captured?: Captured,
  ): Promise<string> {
    const { overwrite, pass, hold } = options
    const timeoutMs = Math.ceil(Math.min(options.timeoutMs ?? Infinity, TIMEOUT_MAX_MS))
    const { body } = await call(
      name,
      send,
      {
        op: 'section-open',
        section: name,
        mode,
        overwrite,
        pass,
        pageBytes,
        timeoutMs,
        captured,
        hold,
      },
      options,
    )
    return decodeUtf8(body)
  }

  /** Resolves with the section's result, which may come before the last record. */
  async function upload(
    stream: string,
    records: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    options: SectionRestoreOptions,
  ): Promise<Uint8Array> {
    try {
      let step = 0
      for await (const data of pagesOf(records, pageBytes)) {
        const { isDone, body } = await call(
          name,
          send,
          { op: 'section-step', stream, step: step++, data },
          options,
        )
        if (isDone) return body
      }
      return (await call(name, send, { op: 'section-step', stream, step }, options)).body
    } finally {
      await close(send, stream)
    }
  }

  return {
    name,
    keys,
    covers,
    async *export(options, captured) {
      const stream = await open('export', { ...options, overwrite: false }, captured)
      return yield* readStream(name, send, stream, options)
    },
    async readPositions(options) {
      const stream = await open('positions', { ...options, overwrite: false })
      let positions: Uint8Array = new Uint8Array(0)
      for await (const record of readStream(name, send, stream, options)) positions = record.slice()
      return positions
    },
    async *exportAt(positions, options) {
      const stream = await open('export-at', { ...options, overwrite: false })
      return yield* readStream(name, send, stream, options, pagesOf([positions], pageBytes))
    },
    async cut(step, options) {
      const partMs = Math.ceil((options.timeoutMs ?? Infinity) / CUT_TRIES)
      const timeoutMs = Math.max(CUT_TRY_MS.min, Math.min(partMs, CUT_TRY_MS.max))
      const request = { op: 'section-cut', section: name, step, timeoutMs } as const
      for (let tries = 1; ; tries++) {
        try {
          return fromJson((await call(name, send, request, options)).body) as CutOutcome
        } catch (error) {
          if (!isQuorateError(error, 'TIMEOUT') || tries === CUT_TRIES) throw error
        }
      }
    },
    async hold(step, options) {
      const { body } = await call(name, send, { op: 'section-hold', section: name, step }, options)
      return body.length === 0 ? undefined : decodeUtf8(body)
    },
    async previewImport(records, options) {
      const result = await upload(await open('preview', options), records, options)
      return (fromJson(result) as Discarded[] | null) ?? undefined
    },
    async check(summary, options) {
      await upload(await open('check', options), [toJson(summary)], options)
    },
    async import(records, options) {
      await upload(await open('import', options), records, options)
    },
  }
}
