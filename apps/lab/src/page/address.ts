// A scene as the part of an address after `#`: the settings, what was done and when, and how far to go.
// An address comes from outside, so that each part is checked, and a wrong one is named.
import { QuorateError } from '@quorate/core'
import type { TimedCommand } from '../engine/commands.ts'
import { readScript, writeScript } from '../engine/commands.ts'
import type { ChoiceSetting, LabSettings } from '../engine/settings.ts'
import { BOUNDS, CHOICES, DEFAULTS, settingsOf } from '../engine/settings.ts'

/** Everything that it takes to show the same again. */
export interface Scene {
  readonly settings: LabSettings
  /** The setting in which a second store differs, which runs under the same load and faults. */
  readonly compare: ChoiceSetting | 'none'
  readonly script: readonly TimedCommand[]
  /** The time to go to before anything is shown, in simulated milliseconds. */
  readonly atMs: number
}

/** No scene begins later: everything before it has to be simulated first. */
export const AT_MS_MAX = 300_000

/** What an address without a scene shows. The network is slow, so that messages can be seen. */
export const FIRST_SCENE: Scene = {
  settings: DEFAULTS,
  compare: 'none',
  script: [{ atMs: 0, command: { kind: 'network', name: 'slow' } }],
  atMs: 0,
}

/** A scene that does not play begins here: its hosts have started, and elected their leaders. */
export const STILL_AT_MS = 3_000

/** The address of a scene. One that is too late begins as late as possible, and has its later commands ahead. */
export function writeScene({ settings, compare, script, atMs }: Scene): string {
  const fields = Object.entries({ ...settings, compare }).map(([name, value]) => [
    name,
    String(value),
  ])
  const all = [
    ...fields,
    ['at', String(Math.min(AT_MS_MAX, Math.floor(atMs)))],
    ['do', writeScript(script)],
  ]
  // A script has its own encoding, which has no character that separates fields.
  return `#${all.map((field) => field.join('=')).join('&')}`
}

/**
 * Reads an address.
 *
 * @throws QuorateError `INVALID_OPTIONS`, `INVALID_ARGUMENT`: the message names what is wrong
 */
export function readScene(hash: string): Scene {
  const text = hash.replace(/^#/, '')
  if (text === '') return FIRST_SCENE
  const fields = new Map<string, string>()
  for (const field of text.split('&')) {
    const at = field.indexOf('=')
    fields.set(field.slice(0, Math.max(0, at)), field.slice(at + 1))
  }
  const settings: Record<string, unknown> = {}
  let compare: Scene['compare'] = 'none'
  let script: readonly TimedCommand[] = []
  let atMs = 0
  for (const [name, value] of fields) {
    if (name === 'do') script = readScript(value)
    else if (name === 'at') atMs = numberOf(name, value)
    else if (name === 'compare') compare = comparisonOf(value)
    else if (name === 'managed') settings[name] = flagOf(name, value)
    else if (Object.hasOwn(BOUNDS, name)) settings[name] = numberOf(name, value)
    else if (Object.hasOwn(DEFAULTS, name)) settings[name] = value
    else throw invalid(`the address has "${name}", which no scene has`)
  }
  if (atMs > AT_MS_MAX) throw invalid(`at is ${atMs}; scenes begin by ${AT_MS_MAX} at the latest`)
  return { settings: settingsOf({ ...DEFAULTS, ...settings }), compare, script, atMs }
}

/** The settings of the one or two stores of a scene. */
export function storesOf({ settings, compare }: Scene): readonly LabSettings[] {
  if (compare === 'none') return [settings]
  const other = otherOf(settings, compare)
  return [settings, { ...settings, [compare]: other }]
}

/** Single-decree Paxos is compared with Multi-Paxos, which shows what keeping the first phase saves. */
function otherOf(settings: LabSettings, setting: ChoiceSetting): string | undefined {
  if (settings[setting] === 'synod') return 'paxos'
  return CHOICES[setting].find((value) => value !== settings[setting])
}

function comparisonOf(value: string): Scene['compare'] {
  // Addresses of earlier releases have a flag.
  if (value === 'true') return 'consensus'
  if (value === 'false' || value === 'none') return 'none'
  if (Object.hasOwn(CHOICES, value)) return value as ChoiceSetting
  throw invalid(
    `compare is "${value}" in the address; it has to be one of none, ${Object.keys(CHOICES).join(', ')}`,
  )
}

function numberOf(name: string, value: string): number {
  if (/^\d{1,10}$/.test(value)) return Number(value)
  throw invalid(`${name} is "${value}" in the address; it has to be a whole number`)
}

function flagOf(name: string, value: string): boolean {
  if (value === 'true' || value === 'false') return value === 'true'
  throw invalid(`${name} is "${value}" in the address; it has to be true or false`)
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_OPTIONS', message)
}
