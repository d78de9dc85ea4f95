// Finds out for which user a request is made: by a password or token in its headers, or by its certificate. Every
// interface of a host signs users in here.
import { createHmac, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { isQuorateError } from '@quorate/core'
import type { KvAccess, KvCaller, KvSecret } from '@quorate/kv'
import { expiredCertificate, expiredToken } from '../permissions/expired.ts'
import { isCrossOrigin, presentedAuthorization } from './page-credentials.ts'
import { PasswordChecks } from './passwords.ts'
import { isSame, isTokenSecret, tokenParts } from './tokens.ts'

/** How long a sign-in lasts by default: 12 hours. */
export const SIGN_IN_TTL_MS = 43_200_000
/** Most passwords that are remembered as right, so that each request of HTTP does not cost a new hash. */
const RIGHT_MAX = 1_000
const RECOVERY_CHARACTERS_MIN = 32
/** Who has signed in with the file of an operator: no user can have the name. */
const RECOVERY = 'recovery token'

type Users = NonNullable<KvAccess['lastKnown']> & Pick<KvAccess, 'expiredTokenOf'>

/** What users sign in with. */
export interface SignInContext {
  readonly access: KvAccess
  /** The cluster, which certificates of hosts name. */
  readonly cluster: string
  /** A file beside the data of the host: its content signs in with every right. Default: none. */
  readonly recoveryFile?: string | undefined
  /** How long a sign-in lasts, in milliseconds. Default {@link SIGN_IN_TTL_MS}. */
  readonly ttlMs?: number | undefined
}

/** The file of an operator, beside the data of a host. */
export function recoveryFileOf(data: string, host: string): string {
  return join(data, `${host}.recovery-token`)
}

/** Signs users in to one host. */
export class SignIn {
  readonly #context: SignInContext
  readonly #checks = new PasswordChecks()
  readonly #key = randomBytes(32)
  /** Keyed digests of right passwords with their hashes, the oldest first. */
  readonly #right = new Set<string>()
  /** Checks under way, by the same digests: all connections of a program need one hash. */
  readonly #checking = new Map<string, Promise<boolean>>()

  constructor(context: SignInContext) {
    this.#context = context
  }

  /** How long a sign-in lasts, in milliseconds. */
  get ttlMs(): number {
    return this.#context.ttlMs ?? SIGN_IN_TTL_MS
  }

  /** Whether clients have to sign in. */
  get isNeeded(): boolean {
    return this.#context.access.isOn
  }

  /**
   * The user for which a request is made; `undefined`: it shows nothing, or what is wrong.
   *
   * @throws QuorateError `UNAVAILABLE` where this host does not know the users, or has too much to check;
   * `UNAUTHORIZED` for an expired token
   */
  async callerOf(
    request: IncomingMessage,
    users: Users = this.#context.access,
  ): Promise<KvCaller | undefined> {
    const address = request.socket.remoteAddress ?? ''
    const authorization = presentedAuthorization(request)
    if (authorization === undefined && isCrossOrigin(request)) return undefined
    if (authorization === undefined) return this.#byCertificate(request, address, users)
    const [, scheme = '', value = ''] = /^(\w+) +(\S+) *$/.exec(authorization) ?? []
    if (scheme.toLowerCase() === 'bearer') return this.byToken(value, address, users)
    if (scheme.toLowerCase() !== 'basic') return this.#failed('', address)
    const text = Buffer.from(value, 'base64').toString('utf8')
    const [, user = '', password = ''] = /^([^:]*):(.*)$/s.exec(text) ?? []
    return this.byPassword(user, password, address, users)
  }

  /**
   * As {@link callerOf}, for status and metrics, which are needed most without a majority: the last known users then
   * suffice. Credentials that do not match them may be newer, so they get `UNAVAILABLE` and no final refusal.
   */
  async monitorOf(request: IncomingMessage): Promise<KvCaller | undefined> {
    try {
      return await this.callerOf(request)
    } catch (error) {
      const { lastKnown } = this.#context.access
      if (lastKnown === undefined || !isQuorateError(error, 'UNAVAILABLE')) throw error
      const caller = await this.callerOf(request, lastKnown)
      if (caller === undefined) throw error
      return caller
    }
  }

  /** Signs in with a password; a token in its place is one too. */
  async byPassword(
    user: string,
    password: string,
    address: string,
    users: Users = this.#context.access,
  ): Promise<KvCaller | undefined> {
    if (tokenParts(password) !== undefined) {
      const caller = await this.byToken(password, address, users)
      return caller === undefined || caller.user === user ? caller : this.#failed(user, address)
    }
    const stored = users.passwordOf(user)
    const isRight = await this.#isRight(user, password, stored, address)
    if (!isRight || stored === undefined) return this.#failed(user, address)
    return { user, credential: stored.id, address }
  }

  /**
   * Signs in with a token.
   *
   * @throws QuorateError `UNAUTHORIZED` if it has expired. Token ids are not secret, so that takes the right secret too.
   */
  async byToken(
    text: string,
    address: string,
    users: Users = this.#context.access,
  ): Promise<KvCaller | undefined> {
    const parts = tokenParts(text)
    if (parts === undefined) return this.#byRecovery(text, address)
    const live = users.tokenOf(parts.id)
    const token = live ?? users.expiredTokenOf?.(parts.id)
    if (token === undefined || !isTokenSecret(parts.secret, token)) {
      return this.#failed(token?.user ?? '', address)
    }
    if (live !== undefined) return { user: token.user, credential: token.id, address }
    const error = expiredToken(token)
    this.#context.access.signInFailed({ user: token.user, address, reason: error.message })
    throw error
  }

  /** Logs and throws `UNAUTHORIZED` if the client certificate of a request has expired, with or without users. */
  rejectExpiredCertificate({ socket }: IncomingMessage): void {
    const secure = socket as TLSSocket
    if (String(secure.authorizationError) !== 'CERT_HAS_EXPIRED' || secure.destroyed) return
    const certificate = secure.getPeerCertificate()
    const error = expiredCertificate(certificate)
    this.#context.access.signInFailed({
      // An expired certificate may also be from an unknown CA, so its name is not logged as a user.
      user: '',
      subject: String(certificate.subject?.CN ?? ''),
      address: socket.remoteAddress ?? '',
      reason: error.message,
    })
    throw error
  }

  /** The user of a connection that stays open: an operator only as long as the file holds what it has shown. */
  onConnection(caller: KvCaller): KvCaller {
    if (caller.user !== RECOVERY) return caller
    const isThere = (): boolean => this.#digest(this.#recoverySecret()) === caller.credential
    return {
      ...caller,
      get isOperator() {
        return isThere()
      },
    }
  }

  async #isRight(
    user: string,
    password: string,
    stored: KvSecret | undefined,
    address: string,
  ): Promise<boolean> {
    const known = this.#digest(`${stored?.hash}\0${password}`)
    if (this.#right.has(known)) return true
    const before = this.#checking.get(known)
    if (before !== undefined) return before
    const checking = this.#checks.check(password, stored?.hash, address, user)
    this.#checking.set(known, checking)
    try {
      if (!(await checking)) return false
    } finally {
      this.#checking.delete(known)
    }
    this.#right.add(known)
    const [oldest] = this.#right
    if (this.#right.size > RIGHT_MAX) this.#right.delete(oldest as string)
    return true
  }

  /** The content of a file that only an operator of this host can write. */
  #byRecovery(text: string, address: string): KvCaller | undefined {
    const secret = text.length < RECOVERY_CHARACTERS_MIN ? '' : this.#recoverySecret()
    if (secret.length < RECOVERY_CHARACTERS_MIN || !isSame(text, secret)) {
      return this.#failed('', address)
    }
    return { user: RECOVERY, credential: this.#digest(secret), address, isOperator: true }
  }

  /** What is in the file now; empty where there is none. */
  #recoverySecret(): string {
    const { recoveryFile } = this.#context
    if (recoveryFile === undefined) return ''
    try {
      return readFileSync(recoveryFile, 'utf8').trim()
    } catch {
      return ''
    }
  }

  /** A digest that is of no use to others. */
  #digest(text: string): string {
    return createHmac('sha256', this.#key).update(text).digest('base64')
  }

  /** A certificate of a host has every right, as that host has; another one is that of the user it names. */
  #byCertificate({ socket }: IncomingMessage, address: string, users: Users): KvCaller | undefined {
    const secure = socket as Partial<TLSSocket>
    if (secure.authorized !== true) return undefined
    const { subject, subjectaltname = '' } = secure.getPeerCertificate?.() ?? {}
    // Node quotes values that could be taken for several: none of those is a host's name.
    const names = subjectaltname.includes('"') ? [] : subjectaltname.split(', ')
    const ofHost = `URI:quorate://${this.#context.cluster}/`
    const host = names.find((name) => name.startsWith(ofHost))
    if (host !== undefined) {
      return { user: `host ${host.slice(ofHost.length)}`, address, isOperator: true }
    }
    const user = subject?.CN
    if (typeof user !== 'string' || !users.has(user)) return undefined
    return { user, address }
  }

  /** Some clients send a token in place of a name: only the names of users are written to the log. */
  #failed(given: string, address: string): undefined {
    const { access } = this.#context
    const user = given !== '' && (access.lastKnown ?? access).has(given) ? given : ''
    access.signInFailed({ user, address })
  }
}
