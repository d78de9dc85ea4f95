// The store for `@fastify/session`: it needs nothing of Express.
/**
 * A store for the sessions of `@fastify/session`.
 *
 * @packageDocumentation
 */
import type { AdapterKv, KeyPart } from '@quorate/kv'
import type { AnySession } from './record.ts'
import { Sessions, answer } from './sessions.ts'
import type { SessionStoreOptions } from './sessions.ts'

export type { AnySession } from './record.ts'
export type { SessionStoreOptions } from './sessions.ts'

const METADATA = '__fastifySessionMetadata'

/** Sessions saved before `@fastify/session` 11.2 have no metadata: their generation is their ID. */
interface FastifySession extends AnySession {
  readonly [METADATA]?: { readonly generation?: string }
}

/**
 * A session store for `@fastify/session`.
 *
 * A failed call passes the store's `QuorateError` to its callback.
 *
 * @example
 * ```ts
 * import cookie from '@fastify/cookie'
 * import session from '@fastify/session'
 * import fastify from 'fastify'
 * import { SessionStore } from '@quorate/session/fastify'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView, secret: string
 * const app = fastify()
 * await app.register(cookie)
 * await app.register(session, { store: new SessionStore(kv), secret })
 * ```
 */
export class SessionStore {
  readonly #sessions: Sessions

  /**
   * Creates the adapter.
   *
   * @param kv The `kv` of `openStore`, or a client from `connect`. The adapter never closes it.
   * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
   */
  constructor(kv: AdapterKv, options: SessionStoreOptions<string | readonly KeyPart[]> = {}) {
    this.#sessions = new Sessions(kv, options)
  }

  /** Reads a session, or passes `null` to the callback if it does not exist. */
  get<S extends AnySession>(
    id: string,
    callback: (error: unknown, session?: S | null) => void,
  ): void {
    answer(this.#sessions.get<S>(id), callback)
  }

  /** Stores a session, unless it was destroyed within the last hour. */
  set(id: string, session: AnySession, callback?: (error?: unknown) => void): void {
    answer(this.#sessions.set(id, session), callback)
  }

  /**
   * Replaces a session if its generation is `expectedGeneration`.
   *
   * Fails with the code `ENOENT` if the session has expired, or was destroyed or regenerated.
   */
  compareAndSet(
    id: string,
    expectedGeneration: string,
    session: AnySession,
    callback?: (error?: unknown) => void,
  ): void {
    answer(this.#replace(id, expectedGeneration, session), callback)
  }

  /** Destroys a session. */
  destroy(id: string, callback?: (error?: unknown) => void): void {
    answer(this.#sessions.destroy(id), callback)
  }

  async #replace(id: string, generation: string, session: AnySession): Promise<void> {
    const isReplaced = await this.#sessions.update(id, session, (stored: FastifySession) =>
      (stored[METADATA]?.generation ?? id) === generation ? session : undefined,
    )
    if (!isReplaced)
      throw Object.assign(new Error('the session has ended or was regenerated'), { code: 'ENOENT' })
  }
}
