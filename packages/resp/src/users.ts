// The users of a store among Redis clients: `AUTH` signs them in, and each command needs the rights for its keys. A
// store that this process only has a client of checks them itself.
import { QuorateError, isQuorateError } from '@quorate/core'
import type { HostedKv, KvAccess, KvCaller, KvNeed, KvRight, KvView } from '@quorate/kv'
import { keyNeed, prefixNeed } from '@quorate/kv/internal'
import { keysOf } from './commands/command.ts'
import type { CommandShape, DataCommand } from './commands/command.ts'
import type { Arguments } from './protocol/requests.ts'

/**
 * Authenticates a user, or returns `undefined` if the name or password is wrong.
 *
 * To report an expiry, throw `UNAUTHORIZED` with `details: { reason: 'credential-expired' }`. The client gets the message
 * with `WRONGPASS`.
 */
export type RedisSignIn = (
  user: string,
  password: string,
  address: string,
) => Promise<KvCaller | undefined>

/** Commands that write without a look at what a key holds, besides those that are blind. */
const WRITES_ALONE: ReadonlySet<string> = new Set(['del', 'unlink'])

/** A data command, or a script, which needs `read` for the keys that it declares. */
type Checked = CommandShape & Partial<Pick<DataCommand, 'writes' | 'isBlind'>>

/** The users of the store of a server. */
export class Users {
  readonly #kv: KvView & Partial<Pick<HostedKv, 'access' | 'forCaller'>>
  readonly #signIn: RedisSignIn | undefined
  readonly #forget: (() => void) | undefined
  #unchecked = new AbortController()

  constructor(kv: KvView, signIn: RedisSignIn | undefined) {
    this.#kv = kv
    this.#signIn = signIn
    this.#forget = this.#access?.onChange(() => {
      if (!this.areNeeded) return
      this.#unchecked.abort(new QuorateError('UNAUTHORIZED', 'this cluster has users: sign in'))
      this.#unchecked = new AbortController()
    })
  }

  /**
   * What ends a command that is accepted now without a check. A host on an empty disk learns of users only from the
   * answer to its first attempt, and is trusted at the second.
   */
  get untilNeeded(): AbortSignal | undefined {
    return this.#access === undefined || this.areNeeded ? undefined : this.#unchecked.signal
  }

  /** Follows the users no more. */
  close(): void {
    this.#forget?.()
  }

  /** Whether clients have to sign in as users of the store. */
  get areNeeded(): boolean {
    return this.#access?.isOn === true
  }

  get #access(): KvAccess | undefined {
    return this.#kv.access
  }

  /** Signs a client in. Without a way to do so there is none. */
  async signIn(user: string, password: Buffer, address: string): Promise<KvCaller | undefined> {
    return this.#signIn?.(user, password.toString('utf8'), address)
  }

  /** Whether a client has signed in, and the user and its password or token are still there. */
  isThere(caller: KvCaller | undefined): boolean {
    return caller !== undefined && this.#access?.isValid(caller) === true
  }

  /** Logs the refusal of a client whose sign-in is no longer valid; returns the explanation if its token has expired. */
  refuseSignedOut(caller: KvCaller | undefined, operation: string): string | undefined {
    return caller && expiryIn(this.#access?.refusal(caller, operation, []))
  }

  /** The store with the rights of a user. */
  storeOf(caller: KvCaller | undefined): KvView {
    return this.areNeeded && this.#kv.forCaller !== undefined
      ? this.#kv.forCaller(caller)
      : this.#kv
  }

  /**
   * Throws unless a user may do a command.
   *
   * @throws QuorateError `UNAUTHORIZED`
   */
  check(caller: KvCaller | undefined, command: Checked, args: Arguments): void {
    if (!this.areNeeded) return
    const refusal = this.#access?.refusal(caller, command.name, needsOf(command, args))
    if (refusal !== undefined) throw refusal
  }

  /** Throws `UNAUTHORIZED` unless a user has a permission for all keys with a prefix. */
  checkPrefix(
    caller: KvCaller | undefined,
    operation: string,
    right: KvRight,
    prefix: Uint8Array = new Uint8Array(0),
  ): void {
    if (!this.areNeeded) return
    const refusal = this.#access?.refusal(caller, operation, [prefixNeed(right, prefix)])
    if (refusal !== undefined) throw refusal
  }
}

/** The message of an error about expired credentials, encoded for a reply; `undefined` for anything else. */
export function expiryIn(error: unknown): string | undefined {
  return isQuorateError(error, 'UNAUTHORIZED') && error.details['reason'] === 'credential-expired'
    ? Buffer.from(error.message).toString('latin1')
    : undefined
}

/** The rights that a command needs for its keys. */
function needsOf(command: Checked, args: Arguments): readonly KvNeed[] {
  const isBlind = command.isBlind?.(args) === true || WRITES_ALONE.has(command.name)
  return keysOf(command, args).flatMap((key) => [
    ...(command.writes && isBlind ? [] : [keyNeed('read', key)]),
    ...(command.writes ? [keyNeed('write', key)] : []),
  ])
}
