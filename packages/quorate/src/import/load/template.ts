// Keys from records: `{field}` stands for a field's text, `{#}` for the record's number, so that
// any data has a unique key.
import { flatKey } from '@quorate/core'
import type { KeyPart } from '@quorate/core'
import type { SourceRecord } from '../files/source-record.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { bytesOfJson } from '../../json/bytes-json.ts'
import { tupleIn } from '../../json/tuple-json.ts'

const DECIMAL = /^[-+]?\d+(?:\.\d+)?(?:e[-+]?\d+)?$/i

/** Why a record cannot be loaded with the given options. */
export class RecordProblem extends Error {}

/** Text, or bytes that are none. */
export type TextOrBytes = string | Uint8Array

/**
 * Compiles a template such as `city/{country}/{#}`. Names of fields are found in any letter case.
 *
 * @throws CommandEnd `usage` where a brace is left open
 * @returns a function that throws {@link RecordProblem} where a record lacks a field, has a value
 * in it that is not a text, number or boolean, or has all of the fields empty
 */
export function compileTemplate(template: string): (record: SourceRecord) => TextOrBytes {
  return unlessEmpty(fieldsOfTemplate(template), compileText(template))
}

/**
 * As {@link compileTemplate}, for a tuple such as `["city","{country}",{id}]`. Its strings are templates, and a field
 * outside quotes is a number.
 */
export function compileTupleTemplate(template: string): (record: SourceRecord) => TextOrBytes {
  // Each string and unquoted field becomes a JSON string, whose first letter tells which of the two it was.
  const parts = tupleIn(
    template.replace(/"(?:[^"\\]|\\.)*"|\{[^{}]*\}/g, (token) =>
      token.startsWith('"') ? `"s${token.slice(1)}` : JSON.stringify(`n${token}`),
    ),
  )
  if (parts === undefined) {
    const message = `with --tuple, --key must be a JSON array such as ["users","{name}",{id}], got ${template}`
    throw new CommandEnd('usage', message)
  }
  const makers = parts.map((part) =>
    typeof part === 'number' ? () => part : compilePart(part.slice(1), part.startsWith('n')),
  )
  return unlessEmpty(fieldsOfTemplate(parts.join()), (record) =>
    flatKey(makers.map((make) => make(record))),
  )
}

function compilePart(template: string, isNumber: boolean): (record: SourceRecord) => KeyPart {
  const textOf = compileText(template)
  return (record) => {
    const text = textOf(record)
    if (typeof text !== 'string')
      throw new RecordProblem(`its ${template} holds bytes, which a tuple cannot contain`)
    if (!isNumber) return text
    // Larger integers would be rounded, and so share keys.
    if (DECIMAL.test(text) && Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER) return Number(text)
    throw new RecordProblem(
      `its ${template} must be a number below 2^53, got ${JSON.stringify(text.slice(0, 40))}; write "${template}" in --key for a string`,
    )
  }
}

function compileText(template: string): (record: SourceRecord) => TextOrBytes {
  const parts = template.split(/\{([^{}]*)\}/)
  if (parts.some((part) => /[{}]/.test(part))) {
    throw new CommandEnd('usage', `the template ${JSON.stringify(template)} has an unmatched brace`)
  }
  return (record) => joined(parts.map((part, at) => (at % 2 === 0 ? part : filled(record, part))))
}

function unlessEmpty(
  names: readonly string[],
  keyOf: (record: SourceRecord) => TextOrBytes,
): (record: SourceRecord) => TextOrBytes {
  return (record) => {
    if (names.length > 0 && names.every((name) => filled(record, name).length === 0)) {
      const empty = names.map((name) => JSON.stringify(name)).join(', ')
      throw new RecordProblem(`it has nothing in ${empty}, of which its key is made`)
    }
    return keyOf(record)
  }
}

function filled(record: SourceRecord, name: string): TextOrBytes {
  return name === '#' ? `${record.number}` : fieldOf(record, name)
}

/** The fields that a template refers to, and `#`. */
export function fieldsOfTemplate(template: string): readonly string[] {
  return [...template.matchAll(/\{([^{}]*)\}/g)].map(([, name = '']) => name)
}

/**
 * What a record holds in a field.
 *
 * @throws RecordProblem where that is no text, number, boolean or `{"base64": …}`
 */
export function fieldOf(record: SourceRecord, name: string): TextOrBytes {
  const value = valueOf(record, name)
  if (typeof value === 'string') return value
  // Large integers with all their digits: String would write them with an exponent.
  if (Number.isInteger(value)) return String(BigInt(value as number))
  if (typeof value === 'number' || typeof value === 'boolean') return String(value)
  const bytes = bytesOfJson(value)
  if (bytes !== undefined) return bytes
  if (value === undefined) {
    const parent = name.slice(0, Math.max(0, name.lastIndexOf('.')))
    const there = pathsIn(valueOf(record, parent), `${parent}.`) || pathsIn(record.fields, '')
    throw new RecordProblem(`it has no field ${JSON.stringify(name)}; there is ${there}`)
  }
  const nested = pathsIn(value, `${name}.`)
  throw new RecordProblem(
    `its field ${JSON.stringify(name)} holds ${value === null ? 'null' : 'no text, number or boolean'}${nested && `; name a nested field: ${nested}`}`,
  )
}

/** The first fields of an object or array, for a message. */
function pathsIn(value: unknown, prefix: string): string {
  const names = hasFields(value) ? Object.keys(value).slice(0, 20) : []
  return names.map((name) => prefix + name).join(', ')
}

/** The value of a field, or else of a path such as `_id.$oid` or `tags.0`. Names in a path may contain dots too. */
export function valueOf({ fields }: Pick<SourceRecord, 'fields'>, path: string): unknown {
  let value = memberOf(fields, path)
  for (
    let dot = path.indexOf('.');
    value === undefined && dot >= 0;
    dot = path.indexOf('.', dot + 1)
  ) {
    const parent = memberOf(fields, path.slice(0, dot))
    if (hasFields(parent)) value = valueOf({ fields: parent }, path.slice(dot + 1))
  }
  return value
}

function hasFields(value: unknown): value is SourceRecord['fields'] {
  return typeof value === 'object' && value !== null
}

/**
 * Letter case of the name does not matter, nor do differences that are not seen, such as no-break spaces and accents
 * that are characters of their own.
 */
function memberOf(fields: SourceRecord['fields'], name: string): unknown {
  if (Object.hasOwn(fields, name)) return fields[name]
  const plain = (text: string): string => text.normalize('NFKC').toLowerCase()
  const wanted = plain(name)
  const alike = Object.keys(fields).filter((other) => plain(other) === wanted)
  return alike.length === 1 ? fields[alike[0] as string] : undefined
}

function joined(parts: readonly TextOrBytes[]): TextOrBytes {
  if (parts.every((part) => typeof part === 'string')) return parts.join('')
  return Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)))
}
