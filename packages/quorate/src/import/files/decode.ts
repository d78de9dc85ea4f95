// Reads the files of commands as text, in pieces or whole.
import { constants } from 'node:buffer'
import { CommandEnd } from '../../process/exit-codes.ts'
import type { Decode, Refuse } from '../../text/decoder.ts'
import { fileDecoder, MARK_BYTES_MAX } from '../../text/decoder.ts'
import type { Source } from './open-source.ts'
import { openSource } from './open-source.ts'

/** How a command decodes its file. */
export interface DecodeOptions {
  /** Any label of `TextDecoder`, for a file without a byte order mark. Default: UTF-8. */
  readonly encoding?: string | undefined
  /** Whether the command has `--encoding`, which an error then names. */
  readonly hasEncodingFlag?: boolean | undefined
}

/**
 * The text of a source, in pieces, without its byte order mark.
 *
 * @throws CommandEnd `usage` for an unknown encoding, and for bytes that are not in the encoding
 */
export async function* decodeText(
  { name, bytes }: Pick<Source, 'name' | 'bytes'>,
  { encoding, hasEncodingFlag = false }: DecodeOptions,
): AsyncGenerator<string> {
  const flag = ', or name its encoding with --encoding, such as windows-1252, shift_jis or utf-16le'
  const refuse: Refuse = (problem) =>
    new CommandEnd('usage', `${name} ${problem}: save it as UTF-8${hasEncodingFlag ? flag : ''}`)
  let decode: Decode | undefined
  let pending: Uint8Array = new Uint8Array(0)
  for await (const chunk of bytes) {
    pending = pending.length === 0 ? chunk : Buffer.concat([pending, chunk])
    if (decode === undefined && pending.length < MARK_BYTES_MAX) continue
    decode ??= fileDecoder(pending, refuse, encoding)
    yield decode(pending)
    pending = new Uint8Array(0)
  }
  decode ??= fileDecoder(pending, refuse, encoding)
  yield decode(pending) + decode()
}

/**
 * The whole text of a file, or of standard input for `-`; compressed ones are unpacked.
 *
 * @param charactersMax - a longer text is refused; default: what a string can hold
 * @throws CommandEnd `usage` where it cannot be read
 */
export async function readText(
  path: string,
  options: DecodeOptions = {},
  charactersMax: number = constants.MAX_STRING_LENGTH,
): Promise<string> {
  const source = await openSource(path)
  const parts: string[] = []
  let characters = 0
  for await (const part of decodeText(source, options)) {
    characters += part.length
    if (characters > charactersMax) {
      throw new CommandEnd(
        'usage',
        `${source.name} is longer than ${charactersMax} characters, the most that is read at once: split it`,
      )
    }
    parts.push(part)
  }
  return parts.join('')
}
