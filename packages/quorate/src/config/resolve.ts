// Puts the settings of a host together: a flag counts more than a variable of the environment, that
// more than the file, and that more than the default.
import type { Command } from 'commander'
import { QuorateError } from '@quorate/core'
import { nearestName } from '@quorate/core/internal'
import { problemText, readConfigFile } from './config-file.ts'
import type { NodeOptions } from './host-options.ts'
import type { Setting } from './settings.ts'
import { checkText, REJOIN_HINT, settingsOf, valueFromVariable, variableOf } from './settings.ts'

/** The variable that names the file. */
const FILE_VARIABLE = 'QUORATE_CONFIG'
/** The variables that hold a credential itself. They have no flag, because other programs can read arguments. */
const SECRET_VARIABLE = 'QUORATE_SECRET'
const PASSWORD_VARIABLE = 'QUORATE_ADMIN_PASSWORD'
/** Shorter names resemble too many others. */
const MISSPELT_LENGTH_MIN = 5

/** Variables of a process. */
export type Environment = Readonly<Record<string, string | undefined>>

/**
 * Adds to the options of a command what the environment and the file say, below what its flags say.
 *
 * @throws QuorateError `INVALID_OPTIONS` for an unknown name or an impossible value
 */
export async function resolveSettings(
  command: Command,
  file: string | undefined,
  environment: Environment,
): Promise<void> {
  const settings = settingsOf(command)
  const path = file ?? (environment[FILE_VARIABLE] || undefined)
  const { values, problems } =
    path === undefined
      ? { values: new Map<string, unknown>(), problems: [] }
      : await readConfigFile(path, settings)
  const [first, ...more] = problems
  if (first !== undefined) {
    const rest =
      more.length === 0 ? '' : `; and ${more.length} more: "quorate config check" has all`
    throw new QuorateError('INVALID_OPTIONS', `${problemText(path ?? '', first)}${rest}`)
  }
  applySettings(command, values, environment)
}

/** The same with the values of a file that was read. */
export function applySettings(
  command: Command,
  values: ReadonlyMap<string, unknown>,
  environment: Environment,
): void {
  const settings = settingsOf(command)
  checkVariables(settings, environment)
  for (const setting of settings) {
    if (command.getOptionValueSource(setting.key) === 'cli') {
      // Neither systemd nor `--data=~/x` expands a tilde.
      if (setting.kind === 'path')
        checkText(setting, String(command.getOptionValue(setting.key)), `--${setting.name}`)
      continue
    }
    const text = environment[setting.variable]
    // An empty variable is one that was not filled in.
    if (text !== undefined && text.trim() !== '') {
      const value = valueFromVariable(setting, text)
      if (value !== undefined) command.setOptionValueWithSource(setting.key, value, 'env')
    } else if (values.has(setting.key)) {
      command.setOptionValueWithSource(setting.key, values.get(setting.key), 'config')
    }
  }
}

/** The credentials in the environment. An empty variable is none. */
export function credentialsOf(
  environment: Environment,
): Pick<NodeOptions, 'secret' | 'adminPassword'> {
  const password = environment[PASSWORD_VARIABLE]
  return {
    // The lines of a secret file are trimmed too.
    secret: environment[SECRET_VARIABLE]?.trim() || undefined,
    adminPassword: password?.trim() ? password.replace(/\r?\n$/, '') : undefined,
  }
}

/**
 * Refuses variables that are probably misspelt. Others are left alone: Kubernetes sets `QUORATE_…` for a
 * service of the name quorate.
 */
function checkVariables(settings: readonly Setting[], environment: Environment): void {
  const known = [
    FILE_VARIABLE,
    SECRET_VARIABLE,
    PASSWORD_VARIABLE,
    ...settings.map(({ variable }) => variable),
  ]
  for (const given of Object.keys(environment)) {
    const [, name = ''] = /^QUORATE_(.+)$/.exec(given) ?? []
    if (name.length < MISSPELT_LENGTH_MIN || known.includes(given)) continue
    if (name === 'REJOIN') throw new QuorateError('INVALID_OPTIONS', `${given} ${REJOIN_HINT}`)
    const nearest = nearestName(
      name,
      known.map((variable) => variable.slice('QUORATE_'.length)),
    )
    // QUORATE_STORE and its like were accepted before there was a setting `stores`.
    if (nearest === undefined || nearest === 'STORES') continue
    throw new QuorateError(
      'INVALID_OPTIONS',
      `the environment has ${given}, which is unknown; did you mean ${variableOf(nearest)}?`,
    )
  }
}
