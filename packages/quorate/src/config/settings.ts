// The settings of a host under one name everywhere: `client-port` in a file is `--client-port` and
// QUORATE_CLIENT_PORT. They follow from the options of the command, so that no list can fall behind.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import type { Command, Option } from 'commander'
import { QuorateError } from '@quorate/core'
import { hidingSecrets, withoutSecrets } from '../net/address.ts'
import { valueMistake } from './mistakes.ts'

/** What a setting is in a file. */
export type SettingKind =
  | 'switch'
  | 'choice'
  | 'integer'
  | 'addresses'
  | 'list'
  | 'path'
  | 'paths'
  | 'text'

/** One setting of a host. */
export interface Setting {
  /** Its name in a file. */
  readonly name: string
  readonly variable: string
  /** The property that the command reads. */
  readonly key: string
  readonly kind: SettingKind
  readonly description: string
  /** The value if it is set nowhere. */
  readonly byDefault: unknown
  /** The possible values of a choice. */
  readonly choices?: readonly string[] | undefined
  /** The bounds of an integer. */
  readonly bounds?: Bounds | undefined
  readonly option: Option
}

/** The least and the greatest value. */
export interface Bounds {
  readonly min: number
  readonly max: number
  /** A word that is accepted instead of a number. */
  readonly word?: string | undefined
}

/** Options that say how a command prints, or where its settings are, or that are for one start only. */
const NO_SETTINGS = new Set(['config', 'json', 'debug', 'help', 'version', 'rejoin'])

/** Instead of the nearest name, `join`, which means something else. */
export const REJOIN_HINT = 'is for one start only: use the flag --rejoin'

/** What the help calls the values of options that are more than text. */
const KINDS: Readonly<Partial<Record<string, SettingKind>>> = {
  file: 'path',
  files: 'paths',
  directory: 'path',
  list: 'addresses',
  addresses: 'list',
  names: 'list',
  origins: 'list',
}

/** The settings that the options of a command stand for. */
export function settingsOf(command: Command): readonly Setting[] {
  return command.options
    .filter((option) => !NO_SETTINGS.has(option.name()))
    .map((option): Setting => {
      const name = option.name().replace(/^no-/, '')
      return {
        name,
        variable: variableOf(name),
        key: option.attributeName(),
        kind: kindOf(option),
        description: option.negate ? `false: ${option.description}` : option.description,
        byDefault: option.negate ? true : option.defaultValue,
        choices: option.argChoices,
        bounds: boundsOf(option),
        option,
      }
    })
}

/** The environment variable for a name. */
export function variableOf(name: string): string {
  return `QUORATE_${name.toUpperCase().replaceAll('-', '_')}`
}

/** Adds comma-separated paths to those of an earlier flag. The path of an existing file may contain commas. */
export function parseFiles(text: string, earlier: readonly string[] = []): readonly string[] {
  const files = existsSync(text) ? [text] : text.split(',').map((file) => file.trim())
  return [...earlier, ...files.filter((file) => file !== '')]
}

function boundsOf({ parseArg }: Option): Bounds | undefined {
  const { bounds } = (parseArg ?? {}) as { readonly bounds?: Bounds }
  return bounds
}

function kindOf(option: Option): SettingKind {
  if (!option.required && !option.optional) return 'switch'
  if (option.argChoices !== undefined) return 'choice'
  if (boundsOf(option) !== undefined) return 'integer'
  const [, placeholder = ''] = /[<[](\w+)[>\]]/.exec(option.flags) ?? []
  return KINDS[placeholder] ?? 'text'
}

/**
 * The value of a setting from a file, as the command would get it from its flag.
 *
 * @param base - the file: its directory is where relative paths begin
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function valueFromFile(setting: Setting, value: unknown, base: string): unknown {
  const { name, kind } = setting
  if (kind === 'switch') {
    if (typeof value === 'boolean') return value
    if (value === 'true' || value === 'false') return value === 'true'
    throw invalid(name, value, 'It must be true or false.')
  }
  // `--join` without a value.
  if (setting.option.optional && value === true) return true
  for (const part of isRecord(value) ? Object.values(value) : [value].flat()) {
    if (typeof part === 'string') checkText(setting, part, name, dirname(base))
  }
  if (kind === 'addresses' && isRecord(value)) {
    const entries = Object.entries(value).map(([id, address]) => `${id}=${String(address)}`)
    return valueFromText(setting, entries.join(','), value)
  }
  if (kind === 'list' && Array.isArray(value) && value.every((one) => typeof one === 'string')) {
    return valueFromText(setting, value.join(','), value)
  }
  if (kind === 'paths' && [value].flat().every((one) => typeof one === 'string')) {
    const files = Array.isArray(value) ? (value as string[]) : parseFiles(value as string)
    return files.map((file) => resolve(dirname(base), file))
  }
  if (kind === 'integer' && typeof value === 'number')
    return valueFromText(setting, String(value), value)
  if (typeof value !== 'string') throw invalid(name, value, expected(setting))
  const text = kind === 'path' ? resolve(dirname(base), value) : value.trim()
  return valueFromText(setting, text)
}

/**
 * Refuses text that its author cannot have meant literally. A path that exists is meant.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function checkText({ kind }: Setting, text: string, where: string, directory = '.'): void {
  // A list may span lines.
  const mistake = valueMistake(kind === 'path' ? text : text.trim().replaceAll(/\s/g, ' '))
  const isPath = kind === 'path' || kind === 'paths'
  if (mistake === undefined || (isPath && existsSync(resolve(directory, text)))) return
  throw invalid(where, text, mistake)
}

function expected({ kind, bounds }: Setting): string {
  if (bounds !== undefined)
    return `It must be an integer from ${bounds.min} to ${bounds.max}${bounds.word ? `, or ${bounds.word}` : ''}.`
  if (kind === 'addresses') return 'It takes names with addresses: {b: "ws://10.0.0.2:7501"}.'
  if (kind === 'list' || kind === 'paths') return 'It must be a string or a list of strings.'
  return 'It must be a string: put it in quotes.'
}

/**
 * The value of a setting from an environment variable.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function valueFromVariable(setting: Setting, given: string): unknown {
  const { variable, kind, option } = setting
  checkText(setting, given, variable)
  const text = kind === 'path' ? given : given.trim()
  if (kind === 'integer' && /^\w+:\/\//.test(text)) {
    const cause = 'Kubernetes sets it for a service of this name: set enableServiceLinks: false'
    throw invalid(variable, text, `${cause}, or rename the service.`)
  }
  if (kind === 'switch' || option.optional) {
    if (/^(true|1)$/i.test(text)) return true
    if (/^(false|0)$/i.test(text)) return kind === 'switch' ? false : undefined
    if (kind === 'switch') throw invalid(variable, text, 'It must be true or false.')
  }
  return valueFromText(setting, text, text, variable)
}

/** What the option of the command makes of a text; `given` is what the user wrote. */
function valueFromText(
  { name, option }: Setting,
  text: string,
  given: unknown = text,
  where: string = name,
): unknown {
  if (option.parseArg === undefined) return text
  try {
    return option.parseArg(text, undefined as never)
  } catch (error) {
    throw invalid(where, given, `${(error as Error).message}${unitHint(option)}`)
  }
}

/** The error of a flag shows the unit in its placeholder; files and variables have none. */
function unitHint({ flags }: Option): string {
  if (flags.endsWith('<ms>')) return ' The unit is milliseconds.'
  return flags.endsWith('<bytes>') ? ' The unit is bytes.' : ''
}

function invalid(where: string, value: unknown, why: string): QuorateError {
  const shown = JSON.stringify(value, hidingSecrets) ?? 'nothing'
  const text = shown.length > 100 ? `${shown.slice(0, 100)}…` : shown
  return new QuorateError('INVALID_OPTIONS', `${where} cannot be ${text}. ${withoutSecrets(why)}`)
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
