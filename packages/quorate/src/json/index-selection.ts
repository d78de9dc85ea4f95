// Parses the options `index`, `where` and `range` of `each` from the text of a URL or of flags.
import { QuorateError } from '@quorate/core'
import { rejectRoundedIds } from './record-json.ts'

const EXAMPLES = { where: '{"status":"open"}', range: '{"createdAt":{"gte":0}}' }

/**
 * Values are JSON, because `7` and `"7"` select different records. The client checks their fields.
 *
 * @param dashes - what precedes the name of an option in errors
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function parseSelection(
  dashes: '' | '--',
  textOf: (option: 'index' | 'where' | 'range') => string | undefined,
): { index?: string; where?: object; range?: object | undefined } {
  const index = textOf('index')
  const parse = (option: 'where' | 'range'): object | undefined => {
    const text = textOf(option)
    if (text === undefined) return undefined
    if (index === undefined)
      throw invalid(`${dashes}${option} needs an index: add ${dashes}index with its name`)
    const value = objectIn(text)
    if (value === undefined)
      throw invalid(`${dashes}${option} must be a JSON object, such as ${EXAMPLES[option]}`)
    rejectRoundedIds(text)
    return value
  }
  const [where = {}, range] = [parse('where'), parse('range')]
  return index === undefined ? {} : { index, where, range }
}

function objectIn(text: string): object | undefined {
  try {
    return text.trimStart().startsWith('{') ? (JSON.parse(text) as object) : undefined
  } catch {
    return undefined
  }
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
