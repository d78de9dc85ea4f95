// Reads a configuration file, YAML or JSON, and finds everything that is wrong with it at once: each
// problem has its line, and an unknown name the one that was probably meant.
import { nearestName, shownAddress } from '@quorate/core/internal'
import type { Document, YAMLMap } from 'yaml'
import { withoutSecrets } from '../net/address.ts'
import { readFileText } from './file-text.ts'
import { lineMistake } from './mistakes.ts'
import type { Setting } from './settings.ts'
import { REJOIN_HINT, valueFromFile } from './settings.ts'

/** What is wrong at one place of a file. */
export interface ConfigProblem {
  /** The line, from 1; `undefined` where it is about the whole file. */
  readonly line?: number | undefined
  readonly message: string
}

/** A file that was read. */
export interface ConfigFile {
  /** The values by the property that the command reads. */
  readonly values: ReadonlyMap<string, unknown>
  /** Everything that is wrong. */
  readonly problems: readonly ConfigProblem[]
}

/** Throws where the value of a setting is impossible. */
export type ValueCheck = (name: string, value: unknown) => void

/**
 * Reads a file.
 *
 * @throws QuorateError `INVALID_OPTIONS` where it cannot be read at all
 */
export async function readConfigFile(
  path: string,
  settings: readonly Setting[],
  check?: ValueCheck,
): Promise<ConfigFile> {
  return parseConfig(await readFileText(path), path, settings, check)
}

/** Reads the text of a file; relative paths in it begin beside `path`. */
export async function parseConfig(
  text: string,
  path: string,
  settings: readonly Setting[],
  check?: ValueCheck,
): Promise<ConfigFile> {
  const lines = text.split(/\r\n?|\n/)
  const { values, problems } = await parseYaml(lines.join('\n'), path, settings, check)
  const explained = problems.map(({ line = 1, message }) => {
    const cause = lineMistake(lines[line - 1] ?? '')
    // The YAML parser may quote a part of the line.
    const shown = withoutSecrets(message)
    return { line, message: cause === undefined ? shown : `${shown} (${cause})` }
  })
  return { values, problems: explained }
}

async function parseYaml(
  text: string,
  path: string,
  settings: readonly Setting[],
  check?: ValueCheck,
): Promise<ConfigFile> {
  const { isMap, isNode, isScalar, LineCounter, parseDocument } = await import('yaml')
  const lines = new LineCounter()
  const document: Document = parseDocument(text, { lineCounter: lines, prettyErrors: false })
  const problems: ConfigProblem[] = document.errors.map(({ message, pos }) => ({
    line: lines.linePos(pos[0]).line,
    message,
  }))
  const values = new Map<string, unknown>()
  const { contents } = document
  if (contents === null || problems.length > 0) return { values, problems }
  if (!isMap(contents)) {
    const { line } = lines.linePos(contents.range?.[0] ?? 0)
    return { values, problems: [{ line, message: 'a configuration has lines "name: value"' }] }
  }
  const byName = new Map(settings.map((setting) => [setting.name, setting]))
  for (const { key, value } of (contents as YAMLMap).items) {
    const name = String(isScalar(key) ? key.value : key)
    const start = isScalar(key) ? key.range?.[0] : undefined
    const line = start === undefined ? undefined : lines.linePos(start).line
    const setting = byName.get(name)
    if (setting === undefined) {
      problems.push({ line, message: unknownName(name, [...byName.keys()]) })
      continue
    }
    try {
      const plain: unknown = isNode(value) ? value.toJS(document) : undefined
      // A name without a value leaves the default.
      if (plain === undefined || plain === null) continue
      // YAML reads the thousands separator of 300.000 as a decimal point.
      const isGrouped = isScalar(value) && /^\d+\.\d{3}$/.test(value.source ?? '')
      const read = valueFromFile(setting, isGrouped ? value.source : plain, path)
      check?.(name, read)
      values.set(setting.key, read)
    } catch (error) {
      problems.push({ line, message: (error as Error).message })
    }
  }
  return { values, problems }
}

/** Why a name is refused, and which one was probably meant. */
function unknownName(name: string, known: readonly string[]): string {
  const shown = JSON.stringify(shownAddress(name).slice(0, 100))
  if (name === 'rejoin') return `${shown} ${REJOIN_HINT}`
  const nearest = nearestName(name, known)
  if (nearest !== undefined) return `${shown} is unknown; did you mean "${nearest}"?`
  return `${shown} is unknown; possible names are ${[...known].toSorted().join(', ')}`
}

/** A problem as one line, as compilers print them. */
export function problemText(path: string, { line, message }: ConfigProblem): string {
  return line === undefined ? `${path}: ${message}` : `${path}:${line}: ${message}`
}
