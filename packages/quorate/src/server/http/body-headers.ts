// Refuses requests whose headers say that the body is partial, or has a coding other than gzip. Storing it would lose that meaning.
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '@quorate/core'

/** The codings that leave the received bytes as they are. Some clients send their charset as `Content-Encoding`. */
const PLAIN_CODINGS = {
  'Content-Encoding': ['identity', 'utf-8', 'utf8'],
  'Transfer-Encoding': ['identity', 'chunked'],
  'Content-Transfer-Encoding': ['binary', '8bit', '7bit'],
}

const GZIP = /(?<![^\s,])(?:x-)?gzip(?![^\s,])/i

/** Whether the body must be decompressed. */
export function isGzip({ headers }: IncomingMessage): boolean {
  return GZIP.test(headers['content-encoding'] ?? '')
}

/**
 * Checks the headers of a request whose body is about to be read.
 *
 * @throws QuorateError `INVALID_ARGUMENT`, with `details.encoding` for a coding that is not supported
 */
export function checkBodyHeaders({ headers, method }: IncomingMessage): void {
  if (headers['content-range'] !== undefined) {
    const message = `a ${method} must have the whole content: send it without Content-Range`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  for (const [name, plain] of Object.entries(PLAIN_CODINGS)) {
    const header = String(headers[name.toLowerCase()] ?? '')
    // Only one layer is decoded, since each further layer would multiply the size.
    const codings = (name === 'Content-Encoding' ? header.replace(GZIP, '') : header).match(
      /[^\s,]+/g,
    )
    const encoding = codings?.find((coding) => !plain.includes(coding.toLowerCase()))
    if (encoding === undefined) continue
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `${name} ${JSON.stringify(encoding)} is not supported: send the decoded content, or omit the header to store the encoded bytes`,
      { details: { encoding } },
    )
  }
}
