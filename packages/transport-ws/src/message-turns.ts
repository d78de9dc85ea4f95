// Pauses a client's socket at the start of a large message, until the host's request budget grants it a turn to continue.
import type { Socket } from 'node:net'
import { LARGE_REQUEST_BYTES } from '@quorate/core/internal'
import type { RequestBudget, RequestTurn } from '@quorate/core/internal'
import type { WebSocket } from 'ws'

/** Acquires and releases the request budget's turns for one socket. */
export class MessageTurns {
  readonly #ws: WebSocket
  readonly #socket: Socket
  readonly #budget: RequestBudget
  readonly #user: string | undefined
  #turn: RequestTurn | undefined
  #bytesRead = 0

  constructor(ws: WebSocket, socket: Socket, budget: RequestBudget, user: string | undefined) {
    this.#ws = ws
    this.#socket = socket
    this.#budget = budget
    this.#user = user
  }

  /** A chunk has arrived, and the incomplete message now takes `heldBytes`. */
  onChunk(heldBytes: number): void {
    const ws = this.#ws
    if (heldBytes < LARGE_REQUEST_BYTES || ws.readyState !== ws.OPEN) return
    this.#turn ??= this.#budget.receive(this.#user, undefined, () => ws.resume())
    this.#turn.progress(this.#socket.bytesRead - this.#bytesRead)
    this.#bytesRead = this.#socket.bytesRead
    if (this.#turn.state === 'waiting') ws.pause()
  }

  /**
   * Releases the turn and resumes reading. Called when the message is complete, and on close so that the close frame is
   * read.
   */
  end(): void {
    if (this.#turn === undefined) return
    if (this.#turn.state === 'waiting') this.#ws.resume()
    this.#turn.close()
    this.#turn = undefined
  }
}
