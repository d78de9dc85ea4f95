// Ends the sign-in of the dashboard. A browser repeats a password for as long as it runs, and forgets it only after a
// refusal. A cookie has the time of the sign-in; it grants nothing, as every request still needs the password.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { sendJson, sendSignIn } from './answer.ts'

const ATTRIBUTES = 'Path=/; HttpOnly; SameSite=Lax'

/** Notes the time with the page, unless the browser has signed in before or without a password. */
export function startPageSignIn(request: IncomingMessage, response: ServerResponse): void {
  if (!/^basic /i.test(request.headers.authorization ?? '')) return
  if (signedInMs(request) !== undefined) return
  response.setHeader('set-cookie', `${cookieName(request)}=${Date.now()}; ${ATTRIBUTES}`)
}

/** Refuses a request of the dashboard whose sign-in is over; returns whether it has. */
export function endPageSignIn(
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
  ttlMs: number,
): boolean {
  const sinceMs = signedInMs(request)
  if (sinceMs === undefined || Math.abs(Date.now() - sinceMs) < ttlMs) return false
  if (path === '/') {
    response.setHeader('set-cookie', `${cookieName(request)}=; Max-Age=0; ${ATTRIBUTES}`)
    sendSignIn(response)
    return true
  }
  if (!path.startsWith('/api/')) return false
  // Without a challenge: the page's requests time out before a password is typed, so it loads itself again.
  const message = 'the sign-in has ended: load the page again'
  sendJson(response, 401, { error: { code: 'UNAUTHORIZED', message } })
  return true
}

/** Browsers keep passwords for each port, but share cookies between ports. */
function cookieName({ headers }: IncomingMessage): string {
  const [, port = ''] = /:(\d{1,5})$/.exec(headers.host ?? '') ?? []
  return `quorate-signed-in${port}`
}

function signedInMs(request: IncomingMessage): number | undefined {
  const start = `${cookieName(request)}=`
  const found = request.headers.cookie?.split(/; */).find((one) => one.startsWith(start))
  return found === undefined ? undefined : Number(found.slice(start.length))
}
