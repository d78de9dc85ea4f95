// A wide-column table on sorted ranges. Each column of a row is one key, `TABLE/ROW\0FAMILY:QUALIFIER`, whose
// value lists its versions, newest first.
import { QuorateError, checkId } from '@quorate/core'
import type { BatchOp, KvView } from '@quorate/kv'
import { jsonCodec } from '@quorate/kv'

type Versions = readonly string[]

export interface Family {
  /** How many versions of each column are kept. */
  readonly versions: number
  /** A column expires this long after its last write. */
  readonly ttlMs?: number
}

export interface Row {
  readonly key: string
  readonly columns: Record<string, Versions>
}

export interface Filter {
  /** Default: all. */
  readonly families?: readonly string[]
  /** Default 1. */
  readonly versions?: number
}

export interface Table {
  /** Changes one row atomically; deletions come first. */
  mutate(
    row: string,
    change: { set?: Readonly<Record<string, string>>; delete?: readonly string[] },
  ): Promise<void>
  row(row: string, filter?: Filter): Promise<Row | undefined>
  /** Rows from `start` up to, but excluding, `end`. */
  scan(options?: Filter & { start?: string; end?: string }): AsyncIterable<Row>
}

/** For `managed.ranges`: keeps each row in one range, and thus within reach of one transaction. */
export function rowPrefixBytes(key: Uint8Array): number {
  return key.includes(0) ? key.indexOf(0) + 1 : key.length
}

export function table(kv: KvView, name: string, families: Readonly<Record<string, Family>>): Table {
  const store = kv.at('', jsonCodec<Versions>())
  const prefix = `${checkId(name, 'a table')}/`

  function rowPrefix(row: string): string {
    if (row.includes('\0'))
      throw new QuorateError('INVALID_ARGUMENT', 'a row key must not contain NUL')
    return `${prefix}${row}\0`
  }

  function familyOf(column: string): Family {
    const found = Object.entries(families).find(([family]) => column.startsWith(`${family}:`))
    if (found !== undefined) return found[1]
    throw new QuorateError(
      'INVALID_ARGUMENT',
      `${JSON.stringify(column)} is in no family; use FAMILY:QUALIFIER with one of ${Object.keys(families).join(', ')}`,
    )
  }

  const scan: Table['scan'] = async function* ({
    start = '',
    end,
    families: wanted,
    versions = 1,
  } = {}) {
    // "0" follows "/", so it ends the table.
    const range = { start: rowPrefix(start), end: end === undefined ? `${name}0` : rowPrefix(end) }
    let row: Row | undefined
    for await (const entry of store.scan(range)) {
      const text = entry.keyText()
      const key = text.slice(prefix.length, text.indexOf('\0'))
      const column = text.slice(text.indexOf('\0') + 1)
      if (wanted?.some((family) => column.startsWith(`${family}:`)) === false) continue
      if (row?.key !== key) {
        if (row !== undefined) yield row
        row = { key, columns: {} }
      }
      row.columns[column] = entry.value.slice(0, versions)
    }
    if (row !== undefined) yield row
  }

  return {
    scan,
    async row(key, filter) {
      for await (const row of scan({ ...filter, start: key, end: `${key}\x01` })) return row
      return undefined
    },
    async mutate(row, { set = {}, delete: deleted = [] }) {
      const columns = [...new Set([...Object.keys(set), ...deleted])].map((column) => ({
        column,
        key: rowPrefix(row) + column,
        ...familyOf(column),
      }))
      if (columns.length === 0) return
      for (;;) {
        const before = await store.getMany(columns.map(({ key }) => key))
        const { succeeded } = await store.transact({
          if: columns.map(({ key }, at) => ({ key, version: before[at]?.version ?? 0 })),
          do: columns.map(({ column, key, versions, ttlMs }, at): BatchOp<Versions> => {
            const value = set[column]
            if (value === undefined) return { type: 'delete', key }
            const older = deleted.includes(column) ? [] : (before[at]?.value ?? [])
            return { type: 'put', key, value: [value, ...older].slice(0, versions), ttlMs }
          }),
        })
        if (succeeded) return
      }
    },
  }
}
