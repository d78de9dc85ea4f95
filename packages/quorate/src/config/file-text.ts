// Reads the text of a configuration file without guessing a character: a wrong one could name another data directory.
import { createReadStream } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { QuorateError } from '@quorate/core'
import { decodeFile } from '../text/decoder.ts'

const FILE_BYTES_MAX = 1_048_576

/**
 * Reads UTF-8, or UTF-16 with a byte order mark.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export async function readFileText(path: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: FILE_BYTES_MAX })).catch(
    (cause: NodeJS.ErrnoException) => {
      throw new QuorateError('INVALID_OPTIONS', `${path} cannot be read: ${cause.code}`, { cause })
    },
  )
  if (bytes.length > FILE_BYTES_MAX) {
    throw new QuorateError(
      'INVALID_OPTIONS',
      `${path} has more than ${FILE_BYTES_MAX} bytes: it is not a configuration file`,
    )
  }
  return decodeFile(
    bytes,
    (problem) => new QuorateError('INVALID_OPTIONS', `${path} ${problem}: save it as UTF-8`),
  )
}
