// Charges one HTTP response to the host's response budget: what was read for it, and what its client has not read.
import type { ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { FairPool, PoolShare } from '@quorate/core'
import { responseBudgetError } from '@quorate/core/internal'

/** A download waits up to ten seconds for memory, in which other downloads end or count as stalled. */
const RESERVE_ATTEMPTS = 40
const RESERVE_PAUSE_MS = 250

const pipelined = new WeakMap<Socket, Set<ServerResponse>>()

/** The memory of one response, until it closes. */
export class ResponseMemory {
  /** Data from the store. If it is evicted before the response begins, the next read fails with a status. */
  readonly reads: PoolShare
  readonly #unread: PoolShare
  readonly #response: ServerResponse

  constructor(budget: FairPool, response: ServerResponse) {
    this.#response = response
    this.reads = budget.open(undefined, () => {
      if (response.headersSent) this.drop()
    })
    this.#unread = budget.open(undefined, () => this.drop())
    response.once('close', () => this.#release())
    if (response.socket === null) closeWithConnection(response)
  }

  assign(user: string | undefined): void {
    this.reads.assign(user)
    this.#unread.assign(user)
  }

  /** Records the bytes that wait for the client, and `heldBytes` that wait behind them. */
  countUnread(heldBytes = 0): void {
    this.#unread.set(this.#response.writableLength + heldBytes)
  }

  /** Records that the client has read something. */
  touch(): void {
    this.reads.touch()
    this.#unread.touch()
  }

  /**
   * Reserves the buffer of a download. It leaves as much again free, so that ordinary reads need not evict it.
   *
   * @throws QuorateError `LIMIT_EXCEEDED` (`retryable`)
   */
  async reserve(bytes: number, signal: AbortSignal): Promise<void> {
    for (let attempt = 1; !this.#unread.request(2 * bytes); attempt++) {
      if (attempt === RESERVE_ATTEMPTS) throw responseBudgetError()
      await delay(RESERVE_PAUSE_MS, undefined, { signal })
    }
    this.#unread.set(bytes)
  }

  /** Disconnects the client. */
  drop(): void {
    this.#release()
    this.#response.req.socket.destroy()
  }

  #release(): void {
    this.reads.close()
    this.#unread.close()
  }
}

/** Node emits no `close` for a pipelined response whose connection ends before its turn. */
function closeWithConnection(response: ServerResponse): void {
  const { socket } = response.req
  const waiting = pipelined.get(socket) ?? new Set()
  if (!pipelined.has(socket))
    socket.once('close', () => waiting.forEach((one) => one.destroy().emit('close')))
  pipelined.set(socket, waiting.add(response))
  response.once('socket', () => waiting.delete(response))
}
