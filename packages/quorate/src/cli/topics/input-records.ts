// Records from a stream of bytes, in batches that fit one append. A batch leaves as soon as its bytes have arrived, so a
// slow pipe is not held back.
import type { NewRecord } from '@quorate/log'
import { flatKey } from '@quorate/core'
import { bytesOfJson, textOf } from '../../json/bytes-json.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { roundedNumbers } from '../../json/record-json.ts'
import { isTupleJson } from '../../json/tuple-json.ts'

/** What a stream has: a value on each line, a record in JSON on each line, or one value. */
export type InputFormat = 'lines' | 'jsonl' | 'whole'

/** The limits of an append, in which each record takes a few bytes of its own. */
const APPEND_BYTES_MAX = 1_000_000
const APPEND_RECORDS_MAX = 10_000
const RECORD_BYTES = 7
/** JSON has up to six bytes for one. */
const JSON_LINE_BYTES_MAX = 8_388_608
const NEWLINE = 0x0a
const RETURN = 0x0d
/** What `topic read --json` prints. */
const FIELDS: readonly string[] = ['key', 'value', 'partition', 'offset', 'timeMs']

interface InputRecord extends NewRecord {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | null
}

/**
 * The records of a stream; those without a key of their own get `key`.
 *
 * @throws CommandEnd `usage` at an invalid line, after all records before it
 */
export async function* inputBatches(
  input: AsyncIterable<Buffer>,
  format: InputFormat,
  key: string | undefined,
): AsyncGenerator<readonly NewRecord[]> {
  const given = key === undefined ? undefined : Buffer.from(key)
  let number = 0
  for await (const lines of linesOf(input, format)) {
    let batch: NewRecord[] = []
    let bytes = 0
    for (const line of lines) {
      number++
      const record = format === 'jsonl' ? recordOfJson(line, given) : { key: given, value: line }
      if (record === undefined) continue
      const size = typeof record === 'string' ? Infinity : sizeOf(record)
      if (bytes + size > APPEND_BYTES_MAX || batch.length === APPEND_RECORDS_MAX) {
        if (batch.length > 0) yield batch
        batch = []
        bytes = 0
      }
      if (typeof record === 'string' || size > APPEND_BYTES_MAX) {
        const where = format === 'whole' ? 'standard input' : `line ${number}`
        const tooLong = `is too long: a record has at most ${APPEND_BYTES_MAX - RECORD_BYTES} bytes`
        throw new CommandEnd('usage', `${where} ${typeof record === 'string' ? record : tooLong}`)
      }
      batch.push(record)
      bytes += size
    }
    if (batch.length > 0) yield batch
  }
}

function sizeOf({ key, value }: InputRecord): number {
  return RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
}

/** The lines that each chunk completes, without their ends. One that is too long is the last, and is cut. */
async function* linesOf(
  input: AsyncIterable<Buffer>,
  format: InputFormat,
): AsyncGenerator<readonly Buffer[]> {
  let parts: Buffer[] = []
  let bytes = 0
  for await (const chunk of input) {
    const lines: Buffer[] = []
    let start = 0
    for (
      let end;
      format !== 'whole' && (end = chunk.indexOf(NEWLINE, start)) !== -1;
      start = end + 1
    ) {
      const line = Buffer.concat([...parts, chunk.subarray(start, end)])
      lines.push(line.at(-1) === RETURN ? line.subarray(0, -1) : line)
      parts = []
      bytes = 0
    }
    yield lines
    parts.push(chunk.subarray(start))
    bytes += chunk.length - start
    if (bytes > (format === 'jsonl' ? JSON_LINE_BYTES_MAX : APPEND_BYTES_MAX)) break
  }
  if (bytes > 0 || format === 'whole') yield [Buffer.concat(parts)]
}

/** The record of a line, what is wrong with it, or `undefined` for an empty one. */
function recordOfJson(line: Buffer, key: Uint8Array | undefined): InputRecord | string | undefined {
  if (line.length > JSON_LINE_BYTES_MAX) return `has more than ${JSON_LINE_BYTES_MAX} bytes`
  const text = textOf(line)
  if (text?.trim() === '') return undefined
  let parsed: unknown
  try {
    parsed = JSON.parse(text ?? '')
  } catch {
    return 'is not JSON in UTF-8'
  }
  const form = 'is not {"key": …, "value": …} with texts or {"base64": …}'
  if (typeof parsed !== 'object' || parsed === null || !('value' in parsed)) return form
  if (Object.keys(parsed).some((name) => !FIELDS.includes(name))) return form
  const value = parsed.value === null ? null : bytesOf(parsed.value)
  if (value === undefined) return form
  if (!('key' in parsed) || parsed.key === null) return { key, value }
  if (roundedNumbers(text ?? '').length > 0)
    return 'has a number that cannot be stored exactly; write it as a string'
  const own = bytesOf(isTupleJson(parsed.key) ? flatKey(parsed.key) : parsed.key)
  return own === undefined ? form : { key: own, value }
}

function bytesOf(json: unknown): Uint8Array | undefined {
  if (typeof json !== 'string') return bytesOfJson(json)
  // Half a surrogate pair has no bytes in UTF-8.
  return /\p{Cs}/u.test(json) ? undefined : Buffer.from(json)
}
