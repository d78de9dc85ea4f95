// What a command shows to the hosts of a cluster with users: a token, or a name and password.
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
}

/**
 * The header by which a command signs in; `undefined`: it does not.
 *
 * @throws QuorateError `INVALID_OPTIONS` where a file cannot be read
 */
export async function authorizationOf(options: SignInOptions): Promise<string | undefined> {
  const { user, passwordFile, tokenFile } = options
  const text = (await readCredential('token-file', tokenFile)) ?? process.env[TOKEN_VARIABLE]
  const token = text?.trim() || undefined
  // The variables can name both: a token needs no terminal.
  if (user !== undefined && (token === undefined || passwordFile !== undefined)) {
    const password = await readPassword(passwordFile, `password of ${user}`, '--password-file')
    return `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`
  }
  return token === undefined ? undefined : `Bearer ${token}`
}
