// Runs the handshake state machine (handshake.ts) over a WebSocket, with a timeout and a limit on
// the bytes received.
import type { Socket } from 'node:net'
import type { Clock } from '@quorate/core'
import type { RawData, WebSocket } from 'ws'
import type { Handshake, HandshakeStep, Peer } from './handshake.ts'
import { HANDSHAKE_BYTES_MAX, printable, type Refusal } from './wire.ts'

/** The result of a handshake: the authenticated peer, or the reason for the failure. */
export type Verdict =
  | { readonly peer: Peer }
  | { readonly refusal: Refusal & { readonly by: 'us' | 'them' } }

/** Options of {@link negotiate}. */
export interface NegotiationOptions {
  readonly clock: Clock
  readonly timeoutMs: number
  readonly dials: boolean
  /**
   * Called once, when the handshake ends. The callback runs synchronously while the last handshake
   * message is handled, so it can attach its own message listener without missing a message.
   */
  onVerdict(verdict: Verdict): void
}

/** Maximum number of bytes accepted from an unauthenticated peer, including WebSocket framing. */
const STRANGER_BYTES_MAX = 4 * HANDSHAKE_BYTES_MAX

/**
 * Runs the handshake, and closes the socket if the handshake fails. A refused peer may keep sending
 * while the socket closes, so the timeout and the byte limit stay in force until the socket has
 * closed.
 *
 * @returns a function that aborts the handshake with the given reason
 */
export function negotiate(
  ws: WebSocket,
  socket: Socket,
  handshake: Handshake,
  options: NegotiationOptions,
): (reason: string) => void {
  let over = false
  let proven = false
  let strangerBytes = 0
  const finish = (verdict: Verdict): void => {
    if (over) return
    over = true
    ws.off('message', onMessage)
    ws.off('close', onClose)
    if ('peer' in verdict) lift()
    options.onVerdict(verdict)
    if ('refusal' in verdict) {
      if (verdict.refusal.by === 'us') ws.close(1008, verdict.refusal.code)
      else ws.terminate()
    }
  }
  const lift = (): void => {
    proven = true
    timer.cancel()
    socket.off('data', onData)
  }
  const fail = (refusal: Refusal): void => finish({ refusal: { ...refusal, by: 'us' } })
  const onMessage = (data: RawData, isBinary: boolean): void => {
    if (!isBinary) return fail({ code: 'MALFORMED', reason: 'a text message in a handshake' })
    const step: HandshakeStep = handshake.receive(data as Buffer)
    for (const message of step.send) ws.send(message)
    if (step.refusal !== undefined) finish({ refusal: step.refusal })
    else if (step.peer !== undefined) finish({ peer: step.peer })
  }
  const onClose = (code: number, reason: Buffer): void => {
    const said = reason.length > 0 ? `: ${printable(reason.toString())}` : ''
    finish({
      refusal: { code: 'UNAVAILABLE', reason: `closed with code ${code}${said}`, by: 'them' },
    })
  }
  const onError = (error: Error): void => {
    fail({ code: 'UNAVAILABLE', reason: printable(error.message) })
  }
  const onData = (chunk: Uint8Array): void => {
    strangerBytes += chunk.length
    // The chunk that completes the handshake may also contain ordinary messages, and may therefore
    // exceed the limit. Such a chunk is accepted. `ws` handles each chunk before this listener
    // runs, so the handshake has already succeeded and `proven` is true.
    if (proven || strangerBytes <= STRANGER_BYTES_MAX) return
    fail({ code: 'LIMIT_EXCEEDED', reason: 'too many bytes in a handshake' })
    ws.terminate()
  }
  const timer = options.clock.setTimer(options.timeoutMs, () => {
    fail({ code: 'TIMEOUT', reason: `no handshake within ${options.timeoutMs} ms` })
    ws.terminate()
  })
  ws.on('message', onMessage)
  ws.on('close', onClose)
  ws.once('close', lift)
  // This listener is never removed, because an unhandled 'error' event would crash the process.
  ws.on('error', onError)
  socket.on('data', onData)
  if (options.dials) ws.send(handshake.start())
  return (reason) => {
    fail({ code: 'CLOSED', reason })
    ws.terminate()
  }
}
