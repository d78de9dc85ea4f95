// Options that several commands share, and their checks.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import type { ClientDialer } from '@quorate/core'
import { isQuorateError, QuorateError } from '@quorate/core'
import { nearestName } from '@quorate/core/internal'
import type { KvClient } from '@quorate/kv'
import { webSocketDialer } from '@quorate/transport-ws'
import { clientAddresses, DEFAULT_DATA } from './cluster-file.ts'
import { isTurnedAway } from '../../client/plain-path.ts'
import { exitOf } from '../../process/exit-codes.ts'
import type { OutputOptions } from '../../output/report.ts'
import type { CertificateFiles } from '../../tls/credentials.ts'
import { readCertificates } from '../../tls/credentials.ts'
import type { HostCredentials } from '../../membership/ask-host.ts'
import type { SignInOptions } from './authorization.ts'
import { authorizationOf, basicAuthorization, preferCredentialFlags } from './authorization.ts'
import { notOnComposedStore } from './composed-store.ts'
import { isComposed, reach } from './reach.ts'
import type { Reached } from './reach.ts'

/** Options of commands that connect to a cluster. */
export interface ClientOptions extends OutputOptions, CertificateFiles, SignInOptions {
  /** Addresses, separated by commas. */
  readonly connect?: string | undefined
  /** The data directory of the cluster. */
  readonly data: string
  /** How long to try, in milliseconds. */
  readonly timeout: number
  /** The first word of the command. */
  readonly command?: string | undefined
}

/** What the commands for operators use of a client. */
export type OperatorClient = Reached['client']

/** Adds the options of {@link OutputOptions}. */
export function withOutput(command: Command): Command {
  return command.option('--json', 'print JSON').option('--debug', 'print stack traces')
}

/** Adds the options of {@link ClientOptions}. */
export function withClient(command: Command, timeoutMs = 10_000): Command {
  return withOutput(command)
    .addOption(
      new Option(
        '--connect <addresses>',
        'addresses of hosts, such as ws://127.0.0.1:7401/client, separated by commas',
      ).env('QUORATE_CONNECT'),
    )
    .option('--data <directory>', 'the data directory of the cluster', DEFAULT_DATA)
    .option('--timeout <ms>', 'the timeout in milliseconds', integer(1, 3_600_000), timeoutMs)
    .addOption(
      new Option('--tls-ca <file>', 'the CA certificate of the hosts, for wss:// addresses').env(
        'QUORATE_TLS_CA',
      ),
    )
    .addOption(new Option('--tls-cert <file>', 'the client certificate').env('QUORATE_TLS_CERT'))
    .addOption(
      new Option('--tls-key <file>', 'the private key of --tls-cert').env('QUORATE_TLS_KEY'),
    )
    .addOption(
      new Option('--user <name>', 'the user to sign in as, if the cluster has users').env(
        'QUORATE_USER',
      ),
    )
    .addOption(
      new Option(
        '--password-file <file>',
        'the password of --user; "-": standard input (default: prompt)',
      ).env('QUORATE_PASSWORD_FILE'),
    )
    .addOption(
      new Option(
        '--token-file <file>',
        'an access token; QUORATE_TOKEN can hold the token itself',
      ).env('QUORATE_TOKEN_FILE'),
    )
    .hook('preAction', preferCredentialFlags)
    .hook('preAction', (self) => void self.setOptionValue('command', firstWord(self)))
}

function firstWord(command: Command): string {
  return command.parent?.parent ? firstWord(command.parent) : command.name()
}

/** What hosts may want to see; a password is asked for once. */
export function credentialsOf(options: ClientOptions): Promise<HostCredentials> {
  let credentials = shownTo.get(options)
  if (credentials === undefined) {
    credentials = Promise.all([readCertificates(options), authorizationOf(options)]).then(
      ([tls, authorization]) => ({ ...tls, authorization }),
    )
    shownTo.set(options, credentials)
  }
  return credentials
}

/** The options of a command, with another user's name and password as its credentials. */
export function signedInAs(options: ClientOptions, user: string, password: string): ClientOptions {
  const changed = { ...options, user }
  const authorization = basicAuthorization(user, password)
  shownTo.set(
    changed,
    credentialsOf(options).then((credentials) => ({ ...credentials, authorization })),
  )
  return changed
}

const shownTo = new WeakMap<ClientOptions, Promise<HostCredentials>>()

/** Runs a job with a client of the key-value store, which is closed afterwards. */
export function withConnection<T>(
  options: ClientOptions,
  job: (client: KvClient) => Promise<T>,
): Promise<T> {
  return withCluster(options, (_, keys) =>
    keys === undefined ? Promise.reject(notOnComposedStore(options.command)) : job(keys),
  )
}

/** Like {@link withConnection}, but also for a composed store. `keys` is the same client, unless the store is composed. */
export async function withCluster<T>(
  options: ClientOptions,
  job: (client: OperatorClient, keys: KvClient | undefined) => Promise<T>,
): Promise<T> {
  const { client, hasKeys } = await connected(options, (addresses, dialer) =>
    reach(addresses, dialer, options.timeout),
  )
  try {
    return await job(client, hasKeys ? client : undefined)
  } finally {
    await client.close()
  }
}

/** Rejects if the addresses lead to a composed store. For commands that have their own protocol. */
export async function refuseComposed(options: ClientOptions): Promise<void> {
  if (await connected(options, isComposed)) throw notOnComposedStore(options.command)
}

/** Opens a client with the addresses and credentials of a command; a failure says what to do. */
export async function connected<Client>(
  options: ClientOptions,
  open: (addresses: readonly string[], dialer: ClientDialer) => Promise<Client>,
): Promise<Client> {
  const addresses = await clientAddresses(options.connect, options.data)
  const { authorization, ...tls } = await credentialsOf(options)
  const headers = authorization === undefined ? undefined : { authorization }
  return open(addresses, webSocketDialer({ tls, headers })).catch((error: unknown) => {
    if (isQuorateError(error, 'UNAUTHORIZED') && !namesItsCause(error))
      throw notSignedIn(error, authorization, options.tlsCert)
    if (isTurnedAway(error)) throw turnedAway(error as Error)
    if (options.connect !== undefined || exitOf(error) !== 'unavailable') throw error
    // The file outlives the cluster that has written it.
    throw new QuorateError(
      'UNAVAILABLE',
      `${(error as Error).message}; if the cluster in ${resolve(options.data)} does not run, start it again`,
      { cause: error },
    )
  })
}

function namesItsCause({ details: { reason } }: QuorateError): boolean {
  return (
    reason === 'credential-expired' || reason === 'no-credentials' || reason === 'server-option'
  )
}

function turnedAway(cause: Error): QuorateError {
  const why =
    'the host has too many clients, lacks a quorum to confirm its users, or has stopped serving; see its /readyz and its log'
  return new QuorateError('UNAVAILABLE', `${cause.message}: ${why}`, { cause })
}

/** The status alone does not say what to do. */
function notSignedIn(
  cause: QuorateError,
  authorization: string | undefined,
  tlsCert: string | undefined,
): QuorateError {
  const withoutHeader =
    tlsCert === undefined
      ? 'sign in with --user or --token-file (or QUORATE_TOKEN), or present a client certificate that names a user'
      : `the certificate ${tlsCert} must name a user in its common name (CN) if the cluster has users, and must be from the hosts' CA; a user can also sign in with --user or --token-file`
  const remedy =
    authorization === undefined
      ? withoutHeader
      : 'the name, password or token is wrong, expired or revoked'
  return new QuorateError('UNAUTHORIZED', `${cause.message}: ${remedy}`, { cause })
}

/** Ends a command with subcommands that was given something else. */
export function refuseUnknown(command: Command): void {
  const [given] = command.args
  if (given === undefined) return
  const names = command.commands.map((one) => one.name())
  const nearest = nearestName(given, names)
  const hint = nearest === undefined ? '' : `\n(Did you mean ${nearest}?)`
  const there = `its commands are ${names.join(', ')}`
  command.error(`error: unknown command '${given}' of ${command.name()}; ${there}${hint}`)
}

/** Parses an integer within bounds, which it shows to the schema of configuration files. */
export function integer(
  min: number,
  max: number,
): ((text: string) => number) & {
  readonly bounds: { readonly min: number; readonly max: number }
} {
  const parse = (text: string): number => {
    const value = Number(text)
    if (/^\d+$/.test(text) && value >= min && value <= max) return value
    throw new InvalidArgumentError(`It must be an integer from ${min} to ${max}.`)
  }
  return Object.assign(parse, { bounds: { min, max } })
}

/** Like {@link integer}, but also accepts one word. */
export function integerOr(
  word: string,
  min: number,
  max: number,
): (text: string) => number | string {
  const parse = (text: string): number | string => {
    try {
      return text === word ? word : integer(min, max)(text)
    } catch {
      throw new InvalidArgumentError(`It must be an integer from ${min} to ${max}, or ${word}.`)
    }
  }
  return Object.assign(parse, { bounds: { min, max, word } })
}
