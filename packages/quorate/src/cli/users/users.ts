// user and token: the users of a cluster, what they may do, and what machines sign in with.
import type { Command } from 'commander'
import { checkUserName } from '@quorate/kv/internal'
import type {
  KvClient,
  KvGrant,
  KvRight,
  KvUser,
  KvUserChange,
  UserChangeResult,
} from '@quorate/kv'
import { CommandEnd } from '../../process/exit-codes.ts'
import { shownPrefix } from '../../output/keys.ts'
import { printNote, printResult, shown, table } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import { readPassword } from '../options/ask-password.ts'
import { hashPassword } from '../../server/auth/passwords.ts'
import { newToken } from '../../server/auth/tokens.ts'
import type { ClientOptions } from '../options/options.ts'
import { integer, refuseUnknown, withClient, withConnection } from '../options/options.ts'
import { withTuples } from '../options/tuples.ts'
import { timersOfUser, userTimerLines } from '../stores/timers.ts'
import type { NewCredentials } from './send-change.ts'
import { sendChange } from './send-change.ts'

const DAY_MS = 86_400_000
const RIGHTS: readonly string[] = ['read', 'write', 'admin'] satisfies readonly KvRight[]

interface PasswordOptions extends ClientOptions {
  readonly newPasswordFile?: string
}

export function addUsers(program: Command): void {
  const user = group(program, 'user', 'list the users of the cluster; subcommands change them')
  user.action((options: ClientOptions, command: Command) => {
    refuseUnknown(command)
    return listUsers(options)
  })
  withClient(user.command('list').description('print users and their permissions')).action(
    listUsers,
  )
  withNewPassword(user.command('add').description('add a user, initially without permissions'))
    .argument('<name>')
    .option('--admin', 'grant every permission; the first user enables authentication')
    .option('--no-password', 'no password: the user signs in with a token or certificate')
    .action(addUser)
  withClient(
    user
      .command('remove')
      .description('remove a user with its tokens, and list its remaining timers'),
  )
    .argument('<name>')
    .action(removeUser)
  withNewPassword(user.command('password').description('change a password'))
    .argument('[name]', 'the user (default: that of --user)')
    .action(changePassword)
  for (const type of ['grant', 'revoke'] as const) {
    const text = type === 'grant' ? 'grant permissions to a user' : 'revoke permissions from a user'
    withClient(withTuples(user.command(type), 'prefix').description(text))
      .argument('<name>')
      .argument(
        '<permissions>',
        'read, write, or admin, which includes both and granting permissions; or read,write',
      )
      .argument('[prefix]', 'for keys with this prefix')
      .option('--all', 'for all keys; admin for all keys manages the cluster too')
      .action((name: string, rights: string, prefix: string | undefined, options) =>
        changeRights(type, name, rights, prefix, options as ClientOptions & { all?: true }),
      )
  }
  withClient(user.command('turn-off').description('remove all users and disable authentication'))
    .option('--yes', 'confirm the deletion')
    .action(turnOff)
  addTokens(program)
}

function addTokens(program: Command): void {
  const token = group(program, 'token', 'list access tokens')
  token.action((options: ClientOptions, command: Command) => {
    refuseUnknown(command)
    return listTokens(options)
  })
  withClient(token.command('list').description('print all tokens, without their secrets')).action(
    listTokens,
  )
  withClient(token.command('create').description('create a token; it is printed only once'))
    .argument('<user>', 'the user that the token authenticates')
    .option('--days <count>', 'how long it is valid', integer(1, 3_650), 90)
    .action(createToken)
  withClient(token.command('revoke').description('revoke a token'))
    .argument('<id>', 'as "token list" shows it; after "--" if it begins with a hyphen')
    .action((id: string, options: ClientOptions) =>
      change(options, { type: 'remove-token', token: id }, `${id} has ended`),
    )
}

function group(program: Command, name: string, text: string): Command {
  return withClient(program.command(name).description(text)).allowExcessArguments()
}

function withNewPassword(command: Command): Command {
  return withClient(command).option(
    '--new-password-file <file>',
    'the new password; "-": standard input (default: prompt)',
  )
}

async function addUser(
  name: string,
  options: PasswordOptions & { readonly admin?: true; readonly password: boolean },
): Promise<void> {
  checkUserName(name)
  const next = options.password ? await newCredentials(name, options) : undefined
  const password = next && (await hashPassword(next.password))
  const { admin } = options
  const text = `added user ${name}${admin === true ? ' as an admin; every client must sign in' : ''}`
  await change(options, { type: 'add', name, admin, password }, text, { next })
}

/** Timers continue, since some must, such as those that release a user's holds. They are read last, when the user can add none. */
async function removeUser(name: string, options: ClientOptions): Promise<void> {
  const { behind } = await applyChange(options, { type: 'remove', name })
  const timers = await timersOfUser(name, options)
  printResult(options, { behind, ...(timers.length > 0 && { timers }) }, () => [
    `${name} is removed`,
    userTimerLines(name, timers),
  ])
}

async function changePassword(given: string | undefined, options: PasswordOptions): Promise<void> {
  const name = given ?? options.user
  if (name === undefined) throw new CommandEnd('usage', 'name the user whose password changes')
  const next = await newCredentials(name, options)
  const password = await hashPassword(next.password)
  const text = ({ remainingTokens = [] }: UserChangeResult): Lines => [
    `${name} has a new password`,
    remainingTokens.map((id) => `  token ${id} stays valid; "token revoke" ends it`),
  ]
  await change(options, { type: 'password', name, password }, text, { next })
}

async function newCredentials(
  name: string,
  { newPasswordFile }: PasswordOptions,
): Promise<NewCredentials> {
  const option = '--new-password-file'
  const password = await readPassword(newPasswordFile, `new password of ${name}`, option)
  if (newPasswordFile === undefined) {
    const again = await readPassword(undefined, 'again', option)
    if (again !== password) throw new CommandEnd('usage', 'the two passwords differ')
  }
  return { user: name, password }
}

async function changeRights(
  type: 'grant' | 'revoke',
  name: string,
  given: string,
  prefix: string | undefined,
  options: ClientOptions & { readonly all?: true },
): Promise<void> {
  const rights = given.split(',').map((right) => right.trim())
  const wrong = rights.find((right) => !RIGHTS.includes(right))
  if (wrong !== undefined) {
    throw new CommandEnd(
      'usage',
      `a permission must be one of ${RIGHTS.join(', ')}, got ${JSON.stringify(wrong)}`,
    )
  }
  if ((prefix === undefined || prefix === '') !== (options.all === true)) {
    throw new CommandEnd('usage', 'name the prefix of the keys, or all keys with --all')
  }
  const grant = { prefix: Buffer.from(prefix ?? '').toString('hex'), rights: rights as KvRight[] }
  await change(options, { type, name, ...grant }, ({ remainingGrants }) =>
    type === 'grant' ? `${name} has ${grantText(grant)}` : revocation(name, grant, remainingGrants),
  )
}

function revocation(
  name: string,
  grant: KvGrant,
  remaining: readonly KvGrant[] | undefined,
): Lines {
  if (remaining?.length === 0) return `${name} no longer has ${grantText(grant)}`
  const revoked = `revoked ${grantText(grant)}`
  if (remaining === undefined)
    return `${revoked}; "user list" shows whether other grants of ${name} still allow it`
  return [
    `${revoked}, but ${name} still has access through:`,
    remaining.map((other) => `  ${grantText(other)}`),
  ]
}

function grantText(grant: KvGrant): string {
  const keys =
    grant.prefix === ''
      ? 'all keys'
      : `keys that begin with ${shownPrefix(Buffer.from(grant.prefix, 'hex'))}`
  return `${grant.rights.join(' and ')} for ${keys}`
}

async function turnOff(options: ClientOptions & { readonly yes?: true }): Promise<void> {
  if (options.yes !== true) {
    const message = 'nothing was changed; --yes removes all users and lets every client in'
    throw new CommandEnd('usage', message)
  }
  await change(options, { type: 'turn-off' }, 'there are no users: any client may do everything')
}

/** Makes a change, and says which hosts do not have it yet. */
async function applyChange(
  options: ClientOptions,
  wanted: KvUserChange,
  next?: NewCredentials,
): Promise<UserChangeResult> {
  const changed = await sendChange(options, wanted, next)
  const { behind } = changed
  if (behind.length > 0) {
    const hosts = behind.join(', ')
    printNote(`not reached: ${hosts}; clients there are refused after 30 seconds`)
  }
  return changed
}

/** Makes a change, and prints its result. */
async function change(
  options: ClientOptions,
  wanted: KvUserChange,
  text: string | ((changed: UserChangeResult) => Lines),
  { result, next }: { readonly result?: object; readonly next?: NewCredentials | undefined } = {},
): Promise<void> {
  const changed = await applyChange(options, wanted, next)
  const { behind, remainingTokens } = changed
  const remainingGrants = changed.remainingGrants?.map((grant) => ({
    ...grant,
    prefix: prefixOf(grant, options),
  }))
  printResult(options, { ...result, behind, remainingGrants, remainingTokens }, () =>
    typeof text === 'string' ? text : text(changed),
  )
}

async function createToken(
  name: string,
  options: ClientOptions & { readonly days: number },
): Promise<void> {
  const { text, token } = newToken(options.days * DAY_MS)
  const expires = new Date(token.expiresMs).toISOString()
  await change(options, { type: 'add-token', name, token }, text, {
    result: { token: text, id: token.id, expires },
  })
}

function readUsers(options: ClientOptions): Promise<readonly KvUser[]> {
  return withConnection(options, ({ admin }: KvClient) =>
    admin.users({ timeoutMs: options.timeout }),
  )
}

async function listUsers(options: ClientOptions): Promise<void> {
  const users = (await readUsers(options)).map(({ name, grants, hasPassword, tokens }) => ({
    name,
    password: hasPassword,
    tokens: tokens.length,
    rights: grants.map((grant) => ({ prefix: prefixOf(grant, options), rights: grant.rights })),
  }))
  printResult(options, users, () => {
    if (users.length === 0) return 'there are no users: any client may do everything'
    const rows = users.map(({ name, password, tokens, rights }) => [
      name,
      password ? 'yes' : 'no',
      String(tokens),
      rights
        .map((one) => `${one.rights.join(',')} ${one.prefix === '' ? 'all keys' : one.prefix}`)
        .join('; ') || 'none',
    ])
    return table([['user', 'password', 'tokens', 'permissions'], ...rows])
  })
}

function prefixOf({ prefix }: KvGrant, { json }: ClientOptions): string {
  return (json === true ? shown : shownPrefix)(Buffer.from(prefix, 'hex'))
}

async function listTokens(options: ClientOptions): Promise<void> {
  const tokens = (await readUsers(options)).flatMap(({ name, tokens: own }) =>
    own.map(({ id, createdMs, expiresMs }) => ({
      id,
      user: name,
      created: new Date(createdMs).toISOString(),
      expires: new Date(expiresMs).toISOString(),
    })),
  )
  printResult(options, tokens, () => {
    if (tokens.length === 0) return 'there are no tokens'
    return table([['id', 'user', 'created', 'expires'], ...tokens.map((one) => Object.values(one))])
  })
}
