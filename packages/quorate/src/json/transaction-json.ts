// Transactions in a file: the store's own form in JSON, with binary data as {"base64": …}. Errors
// name the place in the file.
import { flatKey } from '@quorate/core'
import type {
  KvCondition,
  KvValue,
  Transaction,
  TransactionOp,
  TransactionResult,
} from '@quorate/kv'
import { jsonProblem } from '@quorate/linearizability/internal'
import { bytesAsJson, bytesOfJson } from './bytes-json.ts'
import { CommandEnd } from '../process/exit-codes.ts'
import { rejectRoundedIds } from './record-json.ts'
import { isTupleJson } from './tuple-json.ts'

const RELATIONS = ['=', '!=', '<', '>'] as const
const INTEGER_RELATIONS = [...RELATIONS, '<=', '>='] as const
const OPERANDS = ['version', 'value', 'integer', 'absent'] as const

/** The help text for the format. */
export const TRANSACTION_HELP = `
{
  "if":   [ {"key": "accounts/ann", "integer": 30, "relation": ">="},
            {"key": "payments/7", "absent": true} ],
  "do":   [ {"type": "increment", "key": "accounts/ann", "by": -30},
            {"type": "increment", "key": "accounts/bob", "by": 30},
            {"type": "put", "key": "payments/7", "value": "paid", "ttlMs": 60000},
            {"type": "delete", "key": "invoices/7"} ],
  "else": [ {"type": "get", "key": "accounts/ann"} ]
}

If all conditions hold, the steps of "do" are applied atomically; otherwise those of "else", and the exit code
is 4. All parts are optional. Keys may be in any shards. Keys and values are strings, or {"base64": "…"}.
A key can also be a tuple, such as ["accounts", 7].

A condition has one of these; the default "relation" is =.
  "integer"  compares the value as a number (=, !=, <, <=, >, >=); a missing key counts as 0
  "value"    compares the value as bytes (=, !=, <, >), so "9" is greater than "30"
  "version"  compares the version (=, !=, <, >); a missing key has version 0
  "absent"   true: the key must not exist; false: it must exist`

/**
 * Reads a transaction.
 *
 * @throws CommandEnd `usage`, naming what does not fit
 */
export function parseTransaction(text: string): Transaction<KvValue, TransactionOp, KvCondition> {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    const { why, linesBelow } = jsonProblem(text, error)
    throw wrong('the transaction', `is not JSON: ${why} (on line ${1 + linesBelow})`)
  }
  const parts = objectOf(value, 'the transaction', ['if', 'do', 'else'])
  const transaction = {
    if: listOf(parts['if'], 'if', condition),
    do: listOf(parts['do'], 'do', step),
    else: listOf(parts['else'], 'else', step),
  }
  rejectRoundedIds(text)
  return transaction
}

/** What a transaction did, as JSON. */
export function resultAsJson(result: TransactionResult): object {
  const { succeeded, version, versions, results } = result
  return {
    succeeded,
    version,
    ...(versions && { versions }),
    results: results.map((one) => {
      if (one.type !== 'get') return one
      if (one.entry === undefined) return { type: 'get', found: false }
      const { key, value, version: at } = one.entry
      return {
        type: 'get',
        found: true,
        key: bytesAsJson(key),
        value: bytesAsJson(value),
        version: at,
      }
    }),
  }
}

function condition(value: unknown, where: string): KvCondition {
  const fields = objectOf(value, where, ['key', ...OPERANDS, 'relation'])
  const [operand, second] = OPERANDS.filter((name) => fields[name] !== undefined)
  if (operand === undefined || second !== undefined) {
    throw wrong(where, 'must have exactly one of "version", "value", "integer" and "absent"')
  }
  const key = keyOf(fields['key'], `${where}.key`)
  const [given, place] = [fields[operand], `${where}.${operand}`]
  const relationOf = <T extends string>(relations: readonly T[]): T => {
    const known = relations.find((each) => each === (fields['relation'] ?? '='))
    if (known !== undefined) return known
    throw wrong(`${where}.relation`, `must be one of ${relations.join(', ')} for "${operand}"`)
  }
  switch (operand) {
    case 'version':
      return { key, version: wholeOf(given, place, 0), relation: relationOf(RELATIONS) }
    case 'value':
      if (typeof given === 'number')
        throw wrong(place, 'must be a string; use "integer" to compare numbers')
      return { key, value: bytesOf(given, place), relation: relationOf(RELATIONS) }
    case 'integer':
      return {
        key,
        integer: wholeOf(given, place, Number.MIN_SAFE_INTEGER),
        relation: relationOf(INTEGER_RELATIONS),
      }
    case 'absent':
      objectOf(value, where, ['key', 'absent'])
      if (typeof given !== 'boolean') throw wrong(place, 'must be true or false')
      return { key, absent: given }
  }
}

function step(value: unknown, where: string): TransactionOp {
  const { type } = objectOf(value, where)
  switch (type) {
    case 'put': {
      const { key, value: put, ttlMs } = objectOf(value, where, ['type', 'key', 'value', 'ttlMs'])
      return {
        type,
        key: keyOf(key, `${where}.key`),
        value: bytesOf(put, `${where}.value`),
        ttlMs: ttlMs === undefined ? undefined : wholeOf(ttlMs, `${where}.ttlMs`, 1),
      }
    }
    case 'get':
    case 'delete':
      return { type, key: keyOf(objectOf(value, where, ['type', 'key'])['key'], `${where}.key`) }
    case 'increment': {
      const { key, by } = objectOf(value, where, ['type', 'key', 'by'])
      const least = Number.MIN_SAFE_INTEGER
      return {
        type,
        key: keyOf(key, `${where}.key`),
        by: by === undefined ? undefined : wholeOf(by, `${where}.by`, least),
      }
    }
    default:
      throw wrong(`${where}.type`, 'is not one of put, get, delete, increment')
  }
}

function listOf<T>(
  value: unknown,
  where: string,
  read: (item: unknown, where: string) => T,
): readonly T[] | undefined {
  if (value === undefined) return undefined
  if (!Array.isArray(value)) throw wrong(`"${where}"`, 'is not a list')
  return value.map((item, at) => read(item, `${where}[${at}]`))
}

function objectOf(
  value: unknown,
  where: string,
  names?: readonly string[],
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw wrong(where, 'is not an object')
  }
  const extra = names && Object.keys(value).find((name) => !names.includes(name))
  if (extra !== undefined) {
    throw wrong(where, `has ${JSON.stringify(extra)}; possible names are ${names?.join(', ')}`)
  }
  return value as Readonly<Record<string, unknown>>
}

function keyOf(value: unknown, where: string): string | Uint8Array {
  if (!Array.isArray(value)) return bytesOf(value, where)
  if (isTupleJson(value)) return flatKey(value)
  throw wrong(where, 'is not a tuple: it must have one or more strings or numbers')
}

function bytesOf(value: unknown, where: string): string | Uint8Array {
  if (typeof value === 'string') return value
  const bytes = bytesOfJson(value)
  if (bytes !== undefined) return bytes
  throw wrong(where, 'is neither a string nor {"base64": "…"}')
}

function wholeOf(value: unknown, where: string, least: number): number {
  if (Number.isSafeInteger(value) && Number(value) >= least) return Number(value)
  throw wrong(where, least < 0 ? 'is not an integer' : `is not an integer from ${least}`)
}

function wrong(where: string, why: string): CommandEnd {
  return new CommandEnd('usage', `${where} ${why}`)
}
