// The store for `express-session`, whose class it extends.
/**
 * A store for the sessions of `express-session`. For Fastify see `@quorate/session/fastify`.
 *
 * @packageDocumentation
 */
import type { ServerResponse } from 'node:http'
import type { AdapterKv, KeyPart } from '@quorate/kv'
import { Store } from 'express-session'
import type { SessionData } from 'express-session'
import { Sessions, answer } from './sessions.ts'
import type { SessionStoreOptions } from './sessions.ts'

export type { SessionStoreOptions } from './sessions.ts'

/**
 * A session store for `express-session`.
 *
 * A failed call passes the store's `QuorateError` to its callback.
 *
 * @example
 * ```ts
 * import express from 'express'
 * import session from 'express-session'
 * import { SessionStore } from '@quorate/session'
 * import type { KvView } from '@quorate/kv'
 *
 * declare const kv: KvView, secret: string
 * const store = new SessionStore(kv)
 * const app = express()
 * app.use(session({ store, secret, resave: false, saveUninitialized: false }))
 * ```
 */
export class SessionStore extends Store {
  readonly #sessions: Sessions

  /**
   * Creates the adapter.
   *
   * @param kv The `kv` of `openStore`, or a client from `connect`. The adapter never closes it.
   * @throws `INVALID_OPTIONS` if an option is unknown or invalid.
   */
  constructor(kv: AdapterKv, options: SessionStoreOptions<string | readonly KeyPart[]> = {}) {
    super()
    this.#sessions = new Sessions(kv, options)
  }

  /** Reads a session, or passes `null` to the callback if it does not exist. */
  override get(id: string, callback: (error: unknown, session?: SessionData | null) => void): void {
    answer(this.#sessions.get<SessionData>(id), callback)
  }

  /**
   * Stores a session, unless it was destroyed within the last hour.
   *
   * A failure aborts a response that has begun.
   */
  override set(id: string, session: SessionData, callback?: (error?: unknown) => void): void {
    const saved = this.#sessions.set(id, session).catch((error: unknown) => {
      abortResponse(session)
      throw error
    })
    answer(saved, callback)
  }

  /** Renews an existing session's TTL to match its cookie; never creates a session. */
  override touch(id: string, session: SessionData, callback?: (error?: unknown) => void): void {
    answer(this.#sessions.touch(id, session), callback)
  }

  /** Destroys a session. */
  override destroy(id: string, callback?: (error?: unknown) => void): void {
    answer(this.#sessions.destroy(id), callback)
  }

  /** Reads all sessions, by their IDs. */
  override all(callback: (error: unknown, sessions?: Record<string, SessionData>) => void): void {
    answer(this.#sessions.all<SessionData>(), callback)
  }

  /** Counts the sessions. */
  override length(callback: (error: unknown, length?: number) => void): void {
    answer(this.#sessions.length(), callback)
  }

  /** Removes all sessions. */
  override clear(callback?: (error?: unknown) => void): void {
    answer(this.#sessions.clear(), callback)
  }
}

/**
 * `express-session` sends the status before it saves, and completes the response even if the save fails.
 * An incomplete response is then the only way to tell the client.
 */
function abortResponse(
  session: SessionData & { readonly req?: { readonly res?: ServerResponse } },
): void {
  const response = session.req?.res
  if (response?.headersSent === true && !response.writableEnded) response.destroy()
}
