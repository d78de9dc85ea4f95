// A section that runs on another host, behind the same interface as a local section.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ErrorCode } from '@quorate/core'
import type { Discarded } from './api.ts'
import { PAGE_BYTES, pagesOf, recordsOf, transformed } from './records.ts'
import { STATUS, fromJson, toJson } from '../protocol/sections.ts'
import type { SectionRequest } from '../protocol/sections.ts'
import type { BackupSection, SectionRestoreOptions, SectionSummary } from './section.ts'

const CLOSE_TIMEOUT_MS = 1_000
const TIMEOUT_MAX_MS = 86_400_000

/**
 * A section of the host that `send` reaches.
 *
 * @param requestBytesMax - the size limit of one request or response
 */
export function remoteSection(
  { name, keys, covers }: Pick<BackupSection, 'name' | 'keys' | 'covers'>,
  send: (request: SectionRequest, options: CallOptions) => Promise<Uint8Array>,
  requestBytesMax: number,
): BackupSection {
  const pageBytes = Math.min(PAGE_BYTES, Math.floor(requestBytesMax / 2))

  async function call(
    request: SectionRequest,
    { signal, timeoutMs }: CallOptions,
  ): Promise<{ isDone: boolean; body: Uint8Array }> {
    // A host that reports a step as pending has its page.
    const poll = request.op === 'section-step' ? { ...request, data: undefined } : request
    let reply = await send(request, { signal, timeoutMs })
    while (reply[0] === STATUS.pending) reply = await send(poll, { signal, timeoutMs })
    const body = reply.subarray(1)
    if (reply[0] !== STATUS.failed) return { isDone: reply[0] === STATUS.done, body }
    const { code, message } = fromJson(body) as { code: ErrorCode; message: string }
    throw new QuorateError(code, `${name}: ${message}`)
  }

  async function open(
    mode: 'export' | 'preview' | 'check' | 'import',
    options: SectionRestoreOptions,
  ): Promise<string> {
    const { overwrite } = options
    const timeoutMs = Math.ceil(Math.min(options.timeoutMs ?? Infinity, TIMEOUT_MAX_MS))
    const { body } = await call(
      { op: 'section-open', section: name, mode, overwrite, pageBytes, timeoutMs },
      options,
    )
    return decodeUtf8(body)
  }

  async function close(stream: string): Promise<void> {
    // Otherwise the host closes the stream once it is idle.
    await send({ op: 'section-close', stream }, { timeoutMs: CLOSE_TIMEOUT_MS }).catch(() => {})
  }

  async function* download(options: CallOptions): AsyncGenerator<Uint8Array, SectionSummary> {
    const stream = await open('export', { ...options, overwrite: false })
    try {
      for (let step = 0; ; step++) {
        const { isDone, body } = await call({ op: 'section-step', stream, step }, options)
        if (isDone) return fromJson(body) as SectionSummary
        yield body
      }
    } finally {
      await close(stream)
    }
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
          { op: 'section-step', stream, step: step++, data },
          options,
        )
        if (isDone) return body
      }
      return (await call({ op: 'section-step', stream, step }, options)).body
    } finally {
      await close(stream)
    }
  }

  return {
    name,
    keys,
    covers,
    export: (options) => transformed(download(options), recordsOf),
    async previewImport(records, options) {
      const stream = await open('preview', options).catch((error: unknown) => {
        // Hosts before 0.3.0 have no previews.
        if (!isQuorateError(error, 'MALFORMED')) throw error
      })
      if (stream === undefined) return undefined
      return (fromJson(await upload(stream, records, options)) as Discarded[] | null) ?? undefined
    },
    async check(summary, options) {
      await upload(await open('check', options), [toJson(summary)], options)
    },
    async import(records, options) {
      await upload(await open('import', options), records, options)
    },
  }
}
