// Answers pings in place of `ws`, which closes a connection once 60 pongs are pending. That can happen on a healthy
// connection, if 15 MiB arrive while the pongs wait behind a large message or on a slow link.
import { WebSocket } from 'ws'

/** Maximum number of pongs waiting to be written to a socket. */
const PONGS_MAX = 60

/**
 * Answers the pings of a socket that was created without `autoPong`. While too many pongs are pending, only the most recent
 * ping is answered (RFC 6455, section 5.5.3).
 */
export function answerPings(ws: WebSocket): void {
  let waiting = 0
  let unanswered: Buffer | undefined
  const answer = (): void => {
    if (unanswered === undefined || waiting === PONGS_MAX) return
    if (ws.readyState !== WebSocket.OPEN) return
    const data = unanswered
    unanswered = undefined
    waiting++
    ws.pong(data, undefined, () => {
      waiting--
      answer()
    })
  }
  ws.on('ping', (data) => {
    unanswered = data
    answer()
  })
}
