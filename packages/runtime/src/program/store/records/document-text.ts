// Turns a stored record into the text of a document for an export, if possible without parsing it.
import { documentForCopy } from './record-document.ts'
import type { RecordIndex } from './record-index.ts'
import type { StoredRecord } from './record.ts'

const BEGINS_WITH_STATE = /^\{"version":\d+,"state":/
/** A match inside the state does no harm, because the record is then merely parsed. */
const OTHER_MEMBERS = /"(?:timers|removed|failure)":/

/** Returns the JSON of `documentForCopy`, or `undefined` if the key does not exist. */
export function documentTextForCopy(key: string, records: RecordIndex): string | undefined {
  const json = records.jsonOf(key)
  if (json === undefined) return undefined
  if (BEGINS_WITH_STATE.test(json) && !OTHER_MEMBERS.test(json))
    return `{"key":${JSON.stringify(key)},${json.slice(1, -1)},"timers":{}}`
  const record = JSON.parse(json) as StoredRecord
  return record.state && JSON.stringify(documentForCopy(key, record))
}
