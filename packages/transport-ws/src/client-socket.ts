// The Node-specific part of a client connection, used by both the client and the host. It adapts a
// `ws` socket to the platform-independent ClientConnection class.
import type { Socket } from 'node:net'
import type { FairPool } from '@quorate/core'
import type { RequestBudget } from '@quorate/core/internal'
import type { RawData, WebSocket } from 'ws'
import { ClientConnection, type ConnectionLimits } from './client-connection.ts'
import { Liveness } from './liveness.ts'
import { MessageTurns } from './message-turns.ts'
import { PacedSender } from './paced-sender.ts'
import { PartialMessage } from './partial-message.ts'
import { printable } from './wire.ts'

// Schedules the sending of queued frames for the moment when the current callback returns. Waiting
// for the next event loop turn would add latency. `nextTick` is captured when this module loads, so
// that fake timers installed later by a test do not delay frames.
const soon = process.nextTick.bind(process)

/** A client connection and its liveness check. */
export interface NodeConnection {
  readonly connection: ClientConnection
  /**
   * Checks whether the remote side is still sending and reading, and closes the connection after
   * repeated failures. Call this method at a fixed interval.
   */
  check(): void
}

/** The shared memory limits that a connection's messages count toward. */
export interface ConnectionBudget {
  readonly user: string | undefined
  /** The pool for incomplete incoming messages. */
  readonly incoming: FairPool
  /** The pool for outgoing messages that have not been sent yet. */
  readonly outgoing: FairPool
  /** Limits how many bytes of large requests the host handles at once. */
  readonly requests?: RequestBudget | undefined
}

/** Creates a connection over an open socket. Its memory counts toward `budget`, if given. */
export function nodeConnection(
  ws: WebSocket,
  socket: Socket,
  limits: ConnectionLimits,
  budget?: ConnectionBudget,
): NodeConnection {
  const connection = new ClientConnection(
    {
      get bufferedAmount() {
        return ws.bufferedAmount
      },
      get receivedBytes() {
        return socket.bytesRead
      },
      send(message, written) {
        sender.send(message, () => {
          written()
          outgoing?.touch()
          count()
        })
      },
      close(code, reason) {
        turns?.end()
        ws.close(code, shortReason(reason))
      },
      defer(flush) {
        soon(() => {
          flush()
          count()
        })
      },
    },
    limits,
  )
  const sender = new PacedSender(ws)
  const liveness = new Liveness(ws, socket, limits.frameBytesMax)
  const abort = (reason: string): void => {
    connection.ended(reason)
    ws.terminate()
  }
  const release = (): void => {
    turns?.end()
    incoming?.close()
    outgoing?.close()
  }
  const evict = (): void => {
    release()
    abort('client buffers are full, and this client is the slowest')
  }
  const incoming = budget?.incoming.open(budget.user, evict)
  const outgoing = budget?.outgoing.open(budget.user, evict)
  const turns = budget?.requests && new MessageTurns(ws, socket, budget.requests, budget.user)
  const partial: PartialMessage | undefined =
    incoming &&
    new PartialMessage(ws, socket, () => {
      const heldBytes = partial?.heldBytes ?? 0
      incoming.set(heldBytes)
      turns?.onChunk(heldBytes)
      if (heldBytes > 0) connection.receivePart()
    })
  const count = (): void => outgoing?.set(connection.heldBytes)
  ws.once('close', release)
  socket.setNoDelay(true)
  ws.on('message', (data: RawData, isBinary: boolean) => {
    turns?.end()
    const fault = isBinary ? connection.receive(data as Buffer) : 'a text message'
    if (fault !== undefined) abort(fault)
  })
  ws.on('close', (code, reason) => connection.ended(closeReason(code, reason.toString())))
  ws.on('error', (error) => connection.ended(printable(error.message)))
  return {
    connection,
    check() {
      if (ws.isPaused) return liveness.skipCheck()
      const fault = liveness.check()
      if (fault !== undefined) abort(fault)
    },
  }
}

/** Describes why the remote side closed the connection, in a form that is safe to log. */
function closeReason(code: number, reason: string): string {
  return reason === '' ? `closed with code ${code}` : printable(reason)
}

/** Shortens a reason to the 123 bytes that fit in a WebSocket close frame. */
function shortReason(reason: string): string {
  return printable(reason).slice(0, 123)
}
