// Tracks every WebSocket of a transport or listener until the socket has fully closed. This lets
// the transport or listener shut down without leaving a socket open.
import { WebSocket } from 'ws'
import type { Clock } from '@quorate/core'

/** Time allowed for the WebSocket closing handshake before the socket is destroyed. */
const GOODBYE_MS = 1_000

/** A set of sockets. Each socket is removed when it closes. */
export class Sockets {
  readonly #open = new Set<WebSocket>()
  #idle: (() => void) | undefined

  get size(): number {
    return this.#open.size
  }

  add(ws: WebSocket): void {
    this.#open.add(ws)
    ws.once('close', () => {
      this.#open.delete(ws)
      if (this.#open.size === 0) this.#idle?.()
    })
  }

  /**
   * Closes all sockets and waits until they have closed. As soon as `GOODBYE_MS` has passed or
   * `signal` is aborted, it destroys the sockets that are still open.
   */
  async drain(clock: Clock, code: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#open.size === 0) return
    const destroy = (): void => {
      for (const ws of this.#open) ws.terminate()
    }
    const timer = clock.setTimer(GOODBYE_MS, destroy)
    signal?.addEventListener('abort', destroy, { once: true })
    await new Promise<void>((resolve) => {
      this.#idle = resolve
      for (const ws of this.#open) {
        if (ws.readyState === WebSocket.OPEN) ws.close(code)
        else if (ws.readyState === WebSocket.CONNECTING) ws.terminate()
      }
      if (signal?.aborted === true) destroy()
    })
    timer.cancel()
    signal?.removeEventListener('abort', destroy)
  }
}
