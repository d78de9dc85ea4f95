// Reads and validates the records of a custom store in a file, with the readers of `load`.
import { checkedDocument } from '@quorate/cluster/internal'
import type { RecordDocument } from '@quorate/cluster/internal'
import type { Source } from '../../import/files/open-source.ts'
import { readRecords } from '../../import/files/records.ts'
import type { ReadOptions } from '../../import/files/records.ts'
import { parseRecordJson } from '../../json/record-json.ts'
import { CommandEnd } from '../../process/exit-codes.ts'

/** A record, and how an error names its place, such as `orders.ndjson, line 7`. */
export interface PlacedRecord {
  readonly document: RecordDocument
  readonly where: string
}

/**
 * @param key - the key of a record that has none
 * @throws CommandEnd `usage` at the first invalid record
 */
export async function* recordsInFile(
  source: Pick<Source, 'name' | 'bytes'>,
  options: Pick<ReadOptions, 'encoding' | 'onNote'>,
  key?: string,
): AsyncGenerator<PlacedRecord> {
  for await (const item of readRecords(source, { ...options, format: 'ndjson' })) {
    const where = `${source.name}, line ${item.line}`
    if ('problem' in item) throw new CommandEnd('usage', `${where}: ${item.problem}`)
    // The reader's own `fields` has a string for a number such as 1.10.
    yield { document: documentOf(item.value, key, where), where }
  }
}

function documentOf(text: string, key: string | undefined, where: string): RecordDocument {
  try {
    const document = checkedDocument({ key, ...(parseRecordJson(text) as object) })
    // jq yields null for a misspelt field, which must not delete the record.
    if (document.state === null) throw new Error('"state" must be a JSON object or array')
    return document
  } catch (error) {
    throw new CommandEnd('usage', `${where}: ${(error as Error).message}`)
  }
}
