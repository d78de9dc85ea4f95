// The turn of one large HTTP body in the host's request budget, from its first byte to its response.
import type { ServerResponse } from 'node:http'
import { QuorateError } from '@quorate/core'
import type { RequestBudget, RequestTurn } from '@quorate/core'

/** Shorter than the timeouts of common proxies, so that the client gets the reason. */
const WAIT_MS = 30_000

/** Without a budget, nothing waits. */
export class BodyTurn {
  readonly #budget: RequestBudget | undefined
  readonly #user: string | undefined
  readonly #response: ServerResponse
  readonly #waitMs: number
  #turn: RequestTurn | undefined
  #started: Promise<void> | undefined

  constructor(
    budget: RequestBudget | undefined,
    user: string | undefined,
    response: ServerResponse,
    waitMs: number = WAIT_MS,
  ) {
    this.#budget = budget
    this.#user = user
    this.#response = response
    this.#waitMs = waitMs
  }

  /**
   * Resolves once the body has a turn. A body whose turn has expired queues again.
   *
   * @throws QuorateError `LIMIT_EXCEEDED` (`retryable`) after a long wait; `ABORTED` if the sender disconnects
   */
  async wait(bytes?: number): Promise<void> {
    const response = this.#response
    if (this.#turn !== undefined && this.#turn.state !== 'ended') return this.#started
    // A body that is in memory already must not wait behind all those that are not.
    const queue = this.#turn === undefined ? this.#user : `${this.#user ?? ''}/received`
    this.#started = new Promise<void>((resolve, reject) => {
      const turn = this.#budget?.receive(queue, bytes, () => settle())
      this.#turn = turn
      if (turn?.state !== 'waiting') return resolve()
      const settle = (error?: QuorateError): void => {
        clearTimeout(timer)
        response.off('close', onClose)
        if (error === undefined) return resolve()
        turn.close()
        reject(error)
      }
      const onClose = (): void => settle(disconnected())
      const timer = setTimeout(() => settle(busy()), this.#waitMs)
      response.once('close', onClose)
    })
    return this.#started
  }

  progress(bytes: number): void {
    this.#turn?.progress(bytes)
  }

  /** Counts the request until its response. A disconnection does not stop a write, so its turn is left to expire. */
  run(bytes: number): void {
    const running = this.#budget?.run(bytes)
    this.#response.once('finish', () => running?.close())
  }

  /** Ends the turn to receive. */
  close(): void {
    this.#turn?.close()
  }
}

export function busy(): QuorateError {
  const message = 'the host receives too many bodies at once: try again'
  return new QuorateError('LIMIT_EXCEEDED', message, { retryable: true })
}

export function disconnected(): QuorateError {
  return new QuorateError('ABORTED', 'the request ended before its body')
}
