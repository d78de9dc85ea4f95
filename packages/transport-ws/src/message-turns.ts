// Applies backpressure to large client messages. A host has a request budget, which limits how many
// bytes of large requests the host handles at the same time. Before the host receives a large
// message, the budget must grant a permission, called a turn. When an incoming message proves to be
// large, its socket is paused until the turn is granted.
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

  /**
   * Called after each chunk read from the socket. If the incomplete message is large, requests a
   * turn, and pauses the socket while the turn has not been granted.
   *
   * @param heldBytes - the memory used by the incomplete message
   */
  onChunk(heldBytes: number): void {
    const ws = this.#ws
    if (heldBytes < LARGE_REQUEST_BYTES || ws.readyState !== ws.OPEN) return
    this.#turn ??= this.#budget.receive(this.#user, undefined, () => ws.resume())
    this.#turn.progress(this.#socket.bytesRead - this.#bytesRead)
    this.#bytesRead = this.#socket.bytesRead
    if (this.#turn.state === 'waiting') ws.pause()
  }

  /**
   * Releases the turn and resumes reading. Called when the message is complete. Also called when
   * the connection closes, because a paused socket could not read the client's close frame.
   */
  end(): void {
    if (this.#turn === undefined) return
    if (this.#turn.state === 'waiting') this.#ws.resume()
    this.#turn.close()
    this.#turn = undefined
  }
}
