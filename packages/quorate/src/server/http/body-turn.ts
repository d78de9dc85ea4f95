// The turn of one large HTTP body in the host's request budget, from its first byte to its response.
import type { ServerResponse } from 'node:http'
import { QuorateError } from '@quorate/core'
import type { RequestBudget, RequestTurn } from '@quorate/core/internal'

/** Without a budget, nothing waits. */
export class BodyTurn {
  readonly #budget: RequestBudget | undefined
  readonly #user: string | undefined
  readonly #response: ServerResponse
  #turn: RequestTurn | undefined
  #started: Promise<void> | undefined

  constructor(
    budget: RequestBudget | undefined,
    user: string | undefined,
    response: ServerResponse,
  ) {
    this.#budget = budget
    this.#user = user
    this.#response = response
  }

  /**
   * Resolves once the body has a turn. A body whose turn has expired queues again.
   *
   * @throws QuorateError `ABORTED` if the sender disconnects
   */
  async wait(bytes?: number): Promise<void> {
    const response = this.#response
    if (this.#turn !== undefined && this.#turn.state !== 'ended') return this.#started
    // A body that is in memory already must not wait behind all those that are not.
    const queue = this.#turn === undefined ? this.#user : `${this.#user ?? ''}/received`
    this.#started = new Promise<void>((resolve, reject) => {
      const onClose = (): void => reject(disconnected())
      this.#turn = this.#budget?.receive(queue, bytes, () => {
        response.off('close', onClose)
        resolve()
      })
      if (this.#turn?.state === 'waiting') response.once('close', onClose)
      else resolve()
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

export function disconnected(): QuorateError {
  return new QuorateError('ABORTED', 'the request ended before its body')
}
