// What a command shows to the hosts of a cluster with users: a token, or a name and password.
import type { Command } from 'commander'
import { readCredential } from '../../tls/credentials.ts'
import { readPassword } from './ask-password.ts'

/** The variable with a token itself, where a file would be one more thing to look after. */
const TOKEN_VARIABLE = 'QUORATE_TOKEN'

/** Options by which a command signs in. */
export interface SignInOptions {
  /** The name of the user. */
  readonly user?: string | undefined
  /** The file with its password. */
  readonly passwordFile?: string | undefined
  /** The file with a token. */
  readonly tokenFile?: string | undefined
  /** Whether flags ask for a password, so that a token in the environment is ignored. */
  readonly usesPassword?: boolean | undefined
}

/** Lets flags choose between a token and a password, whatever credentials the environment has. */
export function preferCredentialFlags(command: Command): void {
  const isFlag = (name: string): boolean => command.getOptionValueSource(name) === 'cli'
  if (isFlag('tokenFile')) {
    if (!isFlag('passwordFile')) command.setOptionValue('passwordFile', undefined)
  } else if (isFlag('user') || isFlag('passwordFile')) command.setOptionValue('usesPassword', true)
}

/**
 * The header by which a command signs in; `undefined`: it does not.
 *
 * @throws QuorateError `INVALID_OPTIONS` where a file cannot be read
 */
export async function authorizationOf(options: SignInOptions): Promise<string | undefined> {
  const { user, passwordFile, tokenFile, usesPassword = false } = options
  const text = usesPassword
    ? undefined
    : ((await readCredential('token-file', tokenFile)) ?? process.env[TOKEN_VARIABLE])
  const token = text?.trim() || undefined
  // The variables can name both: a token needs no terminal.
  if (user !== undefined && (token === undefined || passwordFile !== undefined)) {
    const password = await readPassword(passwordFile, `password of ${user}`, '--password-file')
    return basicAuthorization(user, password)
  }
  return token === undefined ? undefined : `Bearer ${token}`
}

/** The header for a name and password. */
export function basicAuthorization(user: string, password: string): string {
  return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
}
