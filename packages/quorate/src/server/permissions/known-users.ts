// Makes sure that a host which knows of no users has heard that from a majority.
import type { Clock } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'

/** How long a majority's word that there are no users is valid, as for rights, and when it is asked again. */
const NO_USERS_VALID_MS = 30_000
const ASK_AGAIN_MS = 5_000
const ASK_TIMEOUT_MS = 2_000

export interface UsersContext {
  readonly kv: Pick<HostedKv, 'access'> & {
    readonly admin: Pick<HostedKv['admin'], 'users'>
  }
  readonly clock: Pick<Clock, 'now'>
}

export class KnownUsers {
  readonly #context: UsersContext
  #noUsersAtMs = Number.NEGATIVE_INFINITY
  #asking: Promise<void> | undefined

  constructor(context: UsersContext) {
    this.#context = context
  }

  /** Whether {@link confirm} has nothing to do. */
  get isConfirmed(): boolean {
    const { kv, clock } = this.#context
    return kv.access.isOn || clock.now() - this.#noUsersAtMs < ASK_AGAIN_MS
  }

  /** A host on an empty disk does not know of users yet, and the other hosts trust all of its requests. */
  async confirm(): Promise<void> {
    if (this.isConfirmed) return
    const ageMs = (): number => this.#context.clock.now() - this.#noUsersAtMs
    this.#asking ??= this.#ask().finally(() => (this.#asking = undefined))
    if (ageMs() >= NO_USERS_VALID_MS) await this.#asking
    if (ageMs() < NO_USERS_VALID_MS || this.#context.kv.access.isOn) return
    const message = 'this host has not learnt from a majority whether the cluster has users'
    throw new QuorateError('UNAVAILABLE', message)
  }

  async #ask(): Promise<void> {
    const askedMs = this.#context.clock.now()
    const hasUsers = await this.#hasUsers().catch(() => undefined)
    if (hasUsers === undefined) return
    this.#noUsersAtMs = hasUsers ? Number.NEGATIVE_INFINITY : askedMs
  }

  /** Asks a majority. The list of no users is short, while a large map does not cross a slow line in time. */
  async #hasUsers(): Promise<boolean> {
    return (await this.#context.kv.admin.users({ timeoutMs: ASK_TIMEOUT_MS })).length > 0
  }
}
