// Bodies of requests, in bounded memory: one that is too long is refused as soon as that is known, and
// what still arrives of it is dropped. Large bodies are read in turns.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { PoolShare } from '@quorate/core'
import type { RequestBudget } from '@quorate/core/internal'
import { QuorateError } from '@quorate/core'
import { fairPool, LARGE_REQUEST_BYTES } from '@quorate/core/internal'
import { textOf } from '../../json/bytes-json.ts'
import { checkBodyHeaders, isGzip } from './body-headers.ts'
import { BodyTurn, disconnected } from './body-turn.ts'
import { gunzipBody, gunzipChunks, gzipBytesMax } from './gzip.ts'

/** All bodies that are being received, or wait for their response. */
const RECEIVED_BYTES_MAX = 134_217_728
/** How long the rest of a refused body is dropped, so that its sender reads the answer. */
const LINGER_MS = 2_000
/** The time to receive a body, as in Node, and the time that a blob transfer may go without progress. */
const TIMEOUT_MS = 300_000
/** A blob transfer buffers one block. */
export const TRANSFER_BYTES = 8_388_608
const TRANSFERS_BYTES_MAX = 32 * TRANSFER_BYTES
/** What an upload of unknown length counts until more has arrived. */
const STREAMED_BYTES_MIN = 65_536

/** Receives the bodies of a server. */
export class Bodies {
  readonly #received = fairPool(RECEIVED_BYTES_MAX, performance)
  readonly #transfers = fairPool(TRANSFERS_BYTES_MAX, performance)
  readonly #users = new WeakMap<IncomingMessage, string>()
  readonly #deadlines = new WeakMap<IncomingMessage, NodeJS.Timeout>()
  readonly #lastReads = new WeakMap<object, Promise<void>>()
  readonly #budget: RequestBudget | undefined

  /** @param budget - omitted by servers that accept only small bodies */
  constructor(budget?: RequestBudget) {
    this.#budget = budget
  }

  /** Names the user whose share of the limits a request takes. */
  assign(request: IncomingMessage, user: string | undefined): void {
    if (user !== undefined) this.#users.set(request, user)
  }

  /** Replaces the server's `requestTimeout`, which would also end a long upload that makes progress. */
  limitTime(request: IncomingMessage, response: ServerResponse): void {
    const timer = setTimeout(() => request.complete || request.socket.destroy(), TIMEOUT_MS).unref()
    this.#deadlines.set(request, timer)
    response.once('close', () => clearTimeout(timer))
    response.once('finish', () => linger(request))
  }

  /** The decoded chunks of a body of any size, charged to its transfer. Throws if the sender disconnects before the end. */
  async *stream(
    request: IncomingMessage,
    response: ServerResponse,
    transfer: PoolShare,
  ): AsyncGenerator<Uint8Array> {
    checkBodyHeaders(request)
    if (request.headers.expect?.toLowerCase() === '100-continue') response.writeContinue()
    const turn = new BodyTurn(this.#budget, this.#users.get(request), response)
    let bytes = 0
    try {
      // Destroying the request would close the connection before an error is sent.
      const chunks = isGzip(request)
        ? gunzipChunks(request)
        : request.iterator({ destroyOnReturn: false })
      for await (const chunk of chunks) {
        this.#deadlines.get(request)?.refresh()
        const { length } = chunk as Uint8Array
        // Only the start takes a turn. After that, the upload is read no faster than its blocks are stored.
        if (bytes <= LARGE_REQUEST_BYTES && bytes + length > LARGE_REQUEST_BYTES) await turn.wait()
        turn.progress(length)
        bytes = Math.min(TRANSFER_BYTES, bytes + length)
        // The block buffer doubles as it grows.
        if (bytes > transfer.amount) grow(transfer, 2 * bytes)
        transfer.touch()
        yield chunk as Uint8Array
      }
      if (bytes > LARGE_REQUEST_BYTES) turn.run(bytes)
    } finally {
      turn.close()
      request.resume()
    }
  }

  /**
   * Runs the upload or download of a blob within the memory limit of all transfers.
   *
   * @throws QuorateError `LIMIT_EXCEEDED` (`retryable`)
   */
  async transfer(
    response: ServerResponse,
    sizeBytes: number | undefined,
    run: (transfer: PoolShare) => Promise<void>,
  ): Promise<void> {
    const { req: request } = response
    const transfer = this.#transfers.open(this.#users.get(request), () => request.socket.destroy())
    grow(transfer, sizeBytes ?? STREAMED_BYTES_MIN)
    response.setTimeout(TIMEOUT_MS).on('drain', () => transfer.touch())
    await run(transfer).finally(() => transfer.close())
  }

  /**
   * Resolves with the whole, decoded body.
   *
   * @throws QuorateError `LIMIT_EXCEEDED` where it has more than `bytesMax` bytes, or with all others more than
   * the host keeps (`retryable`); `ABORTED` where its sender has gone; `INVALID_ARGUMENT` for a partial or undecodable body
   */
  read(request: IncomingMessage, response: ServerResponse, bytesMax: number): Promise<Uint8Array> {
    const earlier = this.earlier(response)
    const own = this.#read(request, response, bytesMax)
    const body = earlier === undefined ? own : Promise.allSettled([earlier, own]).then(() => own)
    this.#lastReads.set(request.socket, body.then(ignore, ignore))
    return body
  }

  /** For a pipelined request: resolves once the bodies before it are read, so that it does not overtake one that waits. */
  earlier(response: ServerResponse): Promise<void> | undefined {
    // A response gets its socket when the earlier responses have finished.
    return response.socket === null ? this.#lastReads.get(response.req.socket) : undefined
  }

  async #read(
    request: IncomingMessage,
    response: ServerResponse,
    bytesMax: number,
  ): Promise<Uint8Array> {
    checkBodyHeaders(request)
    const user = this.#users.get(request)
    const turn = new BodyTurn(this.#budget, user, response)
    const share = this.#received.open(user)
    try {
      const sent = await this.#receive(request, response, bytesMax, turn)
      if (!share.request(sent.length)) throw busy()
      const isEncoded = isGzip(request)
      // Only decoding shows whether a short gzip body is large.
      let body = isEncoded ? gunzipBody(sent, Math.min(bytesMax, LARGE_REQUEST_BYTES)) : sent
      if (body === undefined || body.length > LARGE_REQUEST_BYTES) {
        await turn.wait(body?.length ?? bytesMax)
        body ??= gunzipBody(sent, bytesMax)
        if (body === undefined) throw tooLong(bytesMax)
        turn.run(body.length)
      }
      if (body.length > sent.length && !share.request(body.length - sent.length)) throw busy()
      // A small buffer is a slice of Node's pool, which a stored value must not keep alive.
      const isWhole = body.length === body.buffer.byteLength
      return isWhole ? new Uint8Array(body.buffer) : new Uint8Array(body)
    } finally {
      turn.close()
      if (response.destroyed) share.close()
      else response.once('close', () => share.close())
    }
  }

  /**
   * Resolves with a body that has the content type of JSON: no page of another site can send this type without
   * asking first. The bytes are outside the heap, so decode them only when they are needed.
   *
   * @throws QuorateError `INVALID_ARGUMENT` for another type, and as `read`
   */
  readJson(
    request: IncomingMessage,
    response: ServerResponse,
    bytesMax: number,
  ): Promise<Uint8Array> {
    if (!/^application\/json\s*(?:;|$)/i.test(request.headers['content-type'] ?? '')) {
      return Promise.reject(
        invalid('the body must be JSON, with the content type application/json'),
      )
    }
    return this.read(request, response, bytesMax)
  }

  /** The body as it was sent. `limit` is that of its decoded content. */
  #receive(
    request: IncomingMessage,
    response: ServerResponse,
    limit: number,
    turn: BodyTurn,
  ): Promise<Buffer> {
    const bytesMax = isGzip(request) ? gzipBytesMax(limit) : limit
    const length = Number(request.headers['content-length'] ?? 0)
    if (length > bytesMax) {
      drop(request, response)
      throw tooLong(limit)
    }
    if (request.headers.expect?.toLowerCase() === '100-continue') response.writeContinue()
    return new Promise((resolve, reject) => {
      const chunks: Buffer[] = []
      let bytes = 0
      let hasQueued = false
      const share = this.#received.open(this.#users.get(request), () => refuse(busy()))
      const settle = (): void => {
        share.close()
        chunks.length = 0
        request.off('data', onData).off('end', onEnd).off('close', onClose)
      }
      const refuse = (error: QuorateError): void => {
        settle()
        drop(request, response)
        reject(error)
      }
      const queue = (): void => {
        hasQueued = true
        request.pause()
        turn.wait(isGzip(request) ? limit : length || limit).then(() => request.resume(), refuse)
      }
      const onData = (chunk: Buffer): void => {
        bytes += chunk.length
        share.touch()
        turn.progress(chunk.length)
        if (bytes > LARGE_REQUEST_BYTES && !hasQueued) queue()
        if (bytes > bytesMax) refuse(tooLong(limit))
        else if (!share.request(chunk.length)) refuse(busy())
        else chunks.push(chunk)
      }
      const onEnd = (): void => {
        resolve(Buffer.concat(chunks))
        settle()
      }
      const onClose = (): void => {
        settle()
        reject(disconnected())
      }
      request.on('data', onData).on('end', onEnd).on('close', onClose)
      if (length > LARGE_REQUEST_BYTES) queue()
    })
  }
}

/** @throws QuorateError `INVALID_ARGUMENT` unless the body is UTF-8 */
export function bodyText(body: Uint8Array): string {
  const text = textOf(body)
  if (text === undefined) throw invalid('the body is not UTF-8')
  return text
}

function grow(transfer: PoolShare, bytes: number): void {
  if (transfer.request(Math.min(bytes, TRANSFER_BYTES) - transfer.amount)) return
  const message = 'the host has too many blob transfers in flight: retry, or use another host'
  throw new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}

/** Lets the rest of a body go by, for a while; the connection ends if there is still more. */
function drop(request: IncomingMessage, response: ServerResponse): void {
  request.resume()
  response.once('finish', () => linger(request))
}

function linger(request: IncomingMessage): void {
  if (request.complete) return
  const timer = setTimeout(() => request.socket.destroy(), LINGER_MS).unref()
  request.once('close', () => clearTimeout(timer))
}

function ignore(): void {}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}

function tooLong(bytesMax: number): QuorateError {
  return new QuorateError('LIMIT_EXCEEDED', `the body may have at most ${bytesMax} bytes here`, {
    details: { limit: bytesMax },
  })
}

function busy(): QuorateError {
  const message = 'the host receives too many bodies at once: try again'
  return new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}
