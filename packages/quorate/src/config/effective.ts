// The settings that a host would start with, and where each comes from, for `config check`.
import type { Command } from 'commander'
import { hidingSecrets } from '../net/address.ts'
import { settingsOf } from './settings.ts'

/** One setting that has a value. */
export interface EffectiveSetting {
  readonly name: string
  readonly value: unknown
  /** `file`, `default`, or the name of an environment variable. */
  readonly source: string
}

/** Of secret files only the paths appear, and URLs have no credentials. */
export function effectiveSettings(command: Command): readonly EffectiveSetting[] {
  return settingsOf(command).flatMap(({ name, key, variable }) => {
    const given: unknown = command.getOptionValue(key)
    if (given === undefined) return []
    const value: unknown = JSON.parse(JSON.stringify(given, hidingSecrets))
    const from = command.getOptionValueSource(key)
    return {
      name,
      value,
      source: from === 'env' ? variable : from === 'config' ? 'file' : 'default',
    }
  })
}
