// Answers pings. `ws` would do that itself, but it ends a connection on which 60 answers wait. They
// do so on a sound one, behind a large message or a slow direction, while 15 MiB arrive.
import { WebSocket } from 'ws'

/** Most answers that wait for a socket. */
const PONGS_MAX = 60

/**
 * Answers the pings of a socket that was made without `autoPong`. Of those that come while too many
 * answers wait, only the last is answered (RFC 6455, section 5.5.3).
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
