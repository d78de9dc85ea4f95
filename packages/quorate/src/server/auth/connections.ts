// Signs users in where clients connect: the listener finds out who it is, and the store gets that with the connection.
import type { IncomingMessage } from 'node:http'
import type { Connection } from '@quorate/core'
import type { KvCaller } from '@quorate/kv'
import type { SignIn } from './sign-in.ts'

/** What a listener and the server behind it need to know users by. */
export interface ConnectionUsers {
  /** For the listener: the identity of a connection; `undefined`: it is refused. */
  authenticate(request: IncomingMessage): Promise<string | undefined>
  /** The same for the listener of key clients, which also serves the status: the last known users may connect. */
  authenticateForStatus(request: IncomingMessage): Promise<string | undefined>
  /** For the listener: the name of the user behind an identity. */
  userOf(identity: string): string
  /** For the server: the user of a connection. */
  callerOf(connection: Connection): KvCaller | undefined
}

/** Signs users in; `isAccepted` says which clients may connect at all. */
export function connectionUsers(
  signIn: SignIn,
  isAccepted: (request: IncomingMessage) => boolean = () => true,
): ConnectionUsers {
  const by =
    (method: 'callerOf' | 'monitorOf'): ConnectionUsers['authenticate'] =>
    async (request) => {
      if (!isAccepted(request)) {
        signIn.rejectExpiredCertificate(request)
        return undefined
      }
      if (!signIn.isNeeded) return ''
      const caller = await signIn[method](request)
      return caller && JSON.stringify(caller)
    }
  return {
    authenticate: by('callerOf'),
    authenticateForStatus: by('monitorOf'),
    userOf: (identity) => (JSON.parse(identity) as KvCaller).user,
    callerOf: ({ identity = '' }) =>
      identity === '' ? undefined : signIn.onConnection(JSON.parse(identity) as KvCaller),
  }
}
