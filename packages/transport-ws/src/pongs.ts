// Responds to pings, replacing the automatic pongs of the `ws` library. With automatic pongs, `ws`
// closes a connection once 60 pongs are waiting to be written. A healthy connection can reach that
// limit: the remote side sends a ping after every 256 KiB of data, and the pongs may be queued
// behind a large outgoing message or on a slow link.
import { WebSocket } from 'ws'

/** Maximum number of pongs waiting to be written to a socket. */
const PONGS_MAX = 60

/**
 * Responds to the pings on a WebSocket that was created with `autoPong: false`. While `PONGS_MAX`
 * pongs are waiting, only the most recent ping is kept for a later response, as RFC 6455, section
 * 5.5.3 allows.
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
