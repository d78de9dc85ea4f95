// Decodes request bodies that have `Content-Encoding: gzip`, in bounded memory.
import type { IncomingMessage } from 'node:http'
import { finished } from 'node:stream'
import { createGunzip, gunzipSync } from 'node:zlib'
import { QuorateError } from '@quorate/core'

/** The most that gzip makes of `bytes`. Incompressible data can take nine bits per byte, and the header can name a file. */
export function gzipBytesMax(bytes: number): number {
  return bytes + Math.ceil(bytes / 8) + 1_024
}

/**
 * Decodes a whole body. Stops and returns `undefined` once the content exceeds `bytesMax`.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function gunzipBody(body: Uint8Array, bytesMax: number): Uint8Array | undefined {
  try {
    return gunzipSync(body, { maxOutputLength: bytesMax })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined
    throw notGzip(error as Error)
  }
}

/**
 * Decodes a body of any size, no faster than the chunks are consumed. The request stays open for a response.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export async function* gunzipChunks(request: IncomingMessage): AsyncGenerator<Uint8Array> {
  const gunzip = createGunzip()
  const stopWatching = finished(request, (error) => error && gunzip.destroy(error))
  try {
    yield* request.pipe(gunzip)
  } catch (error) {
    throw request.readableAborted ? error : notGzip(error as Error)
  } finally {
    stopWatching()
    request.unpipe(gunzip)
  }
}

function notGzip(cause: Error): QuorateError {
  const message = `the body is not valid gzip (${cause.message}): send the whole compressed content, or omit Content-Encoding`
  return new QuorateError('INVALID_ARGUMENT', message, { cause })
}
