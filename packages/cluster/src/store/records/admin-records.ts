// Implements the methods of `storeAdmin` that write records or read many, on top of the requests
// that the CLI uses too. An application's objects are validated and serialized here.
import { QuorateError, flatKey, isQuorateError } from '@quorate/core'
import { exactJson } from '@quorate/core/internal'
import { checkedDocument } from '@quorate/runtime/internal'
import type { RecordLink } from '../admin-link.ts'
import type {
  ExportRecordsOptions,
  ExportedRecord,
  ImportRecordsOptions,
  ImportTotals,
  RecordSource,
  RecordWrite,
  StoreAdmin,
} from '../typing/admin.ts'
import { exportPages } from './export-records.ts'
import { checkImport, importedRecord, sizeRefusalOf, writeImport } from './import-records.ts'
import type { ImportJob, ImportedRecord, Refusal } from './import-records.ts'
import { RECORD_BYTES_MAX, writeRequestOf } from './protocol.ts'
import type { RecordResponses } from './protocol.ts'

const READ_TWICE =
  'importRecords reads its records twice: pass an array, or a function that returns a new iterable each time'

interface NumberedRecord extends ImportedRecord {
  readonly index: number
}

export async function putRecord(
  link: RecordLink,
  record: RecordWrite,
  overwrite: boolean,
): ReturnType<StoreAdmin['putRecord']> {
  const copy = checkedCopy(record)
  const request = writeRequestOf({ op: 'write', overwrite }, [copy.json])
  const [outcome] = (JSON.parse(await link.ask('write', request)) as RecordResponses['write'])
    .outcomes
  if (typeof outcome !== 'object') return outcome as NonNullable<typeof outcome>
  const details = { refusal: outcome.message }
  throw new QuorateError(outcome.code, withRemedy(copy, outcome), { details })
}

export async function* exportRecords(
  link: RecordLink,
  { prefix, forEdit, onProgress }: ExportRecordsOptions & { readonly prefix: string },
): AsyncGenerator<ExportedRecord> {
  const keys: string[] = []
  let records = 0
  for await (const page of exportPages(link, { prefix, forEdit: forEdit === true })) {
    for (const line of page.lines) yield JSON.parse(line) as ExportedRecord
    keys.push(...page.oversized)
    records += page.lines.length
    onProgress?.({ phase: 'export', records, progress: page.progress })
  }
  if (keys.length === 0) return
  const message = `the export lacks the records with more than ${RECORD_BYTES_MAX} bytes of JSON, which only a backup can copy: ${JSON.stringify(keys)}`
  throw new QuorateError('LIMIT_EXCEEDED', message, { details: { keys } })
}

export async function importRecords(
  link: RecordLink,
  source: RecordSource,
  { overwrite, dryRun, onProgress }: ImportRecordsOptions,
): Promise<ImportTotals> {
  const job: ImportJob<NumberedRecord> = {
    read: () => numbered(typeof source === 'function' ? source() : source),
    errorOf: (record, refusal) =>
      errorAt(record.index, record.key, refusal.code, withRemedy(record, refusal)),
    overwrite: overwrite === true,
    onProgress,
  }
  let hasWritten = false
  try {
    if ('next' in Object(source)) throw new QuorateError('INVALID_ARGUMENT', READ_TWICE)
    const plan = await checkImport(link, job)
    if (dryRun === true || plan.totals.records === 0) return plan.totals
    hasWritten = true
    const totals = await writeImport(link, job, plan)
    if (totals.records > 0) return totals
    hasWritten = false
    throw new QuorateError('INVALID_ARGUMENT', READ_TWICE)
  } catch (cause) {
    if (!isQuorateError(cause)) throw cause
    const message = `${cause.message}; ${hasWritten ? 'some records may have been written, and repeating the import skips them' : 'nothing was written'}`
    const [details, { retryable }] = [{ ...cause.details, hasWritten }, cause]
    throw new QuorateError(cause.code, message, { cause, details, retryable })
  }
}

async function* numbered(
  records: Iterable<RecordWrite> | AsyncIterable<RecordWrite>,
): AsyncGenerator<NumberedRecord> {
  if (!(Symbol.iterator in Object(records) || Symbol.asyncIterator in Object(records)))
    throw new QuorateError('INVALID_ARGUMENT', READ_TWICE)
  let index = 0
  for await (const record of records) {
    let copy: ImportedRecord
    try {
      copy = checkedCopy(record)
      // A lookup that has found nothing must not delete the record.
      if (record.state === null) throw new Error('"state" must be a JSON object or array')
    } catch (error) {
      const code = isQuorateError(error) ? error.code : 'INVALID_ARGUMENT'
      throw errorAt(index, (record as RecordWrite | null)?.key, code, (error as Error).message)
    }
    yield { ...copy, index: index++ }
  }
}

function checkedCopy(record: RecordWrite): ImportedRecord {
  const key = flatKey((record as RecordWrite | undefined)?.key)
  const document = checkedDocument({ ...record, key })
  let json: string
  try {
    json = exactJson(document, 'record')
  } catch (cause) {
    throw new QuorateError('INVALID_ARGUMENT', (cause as Error).message, { cause })
  }
  const refusal = sizeRefusalOf(json)
  if (refusal !== undefined) throw new QuorateError(refusal.code, refusal.message)
  return importedRecord(document, json)
}

function withRemedy({ hasEtag }: ImportedRecord, { code, message }: Refusal): string {
  const remedy = hasEtag ? 'read it again' : 'pass its etag, or overwrite: true'
  return code === 'CONFLICT' ? `${message}; ${remedy}` : message
}

function errorAt(index: number, key: unknown, code: Refusal['code'], problem: string): Error {
  const shown = typeof key === 'string' ? `, key ${JSON.stringify(key.slice(0, 200))}` : ''
  const message = `the record at index ${index}${shown}: ${problem}`
  return new QuorateError(code, message, { details: { index, key } })
}
