// Refuses requests whose headers say that the body is not the whole, plain content. Storing it would lose that meaning.
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '@quorate/core'

/** The codings that leave the received bytes as they are. Some clients send their charset as `Content-Encoding`. */
const PLAIN_CODINGS = {
  'Content-Encoding': ['identity', 'utf-8', 'utf8'],
  'Transfer-Encoding': ['identity', 'chunked'],
  'Content-Transfer-Encoding': ['binary', '8bit', '7bit'],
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
    const codings = String(headers[name.toLowerCase()] ?? '').match(/[^\s,]+/g)
    const encoding = codings?.find((coding) => !plain.includes(coding.toLowerCase()))
    if (encoding === undefined) continue
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `${name} ${JSON.stringify(encoding)} is not supported: send the decoded content, or omit the header to store the encoded bytes`,
      { details: { encoding } },
    )
  }
}
