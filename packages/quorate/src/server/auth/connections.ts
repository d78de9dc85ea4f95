// Signs users in where clients connect: the listener finds out who it is, and the store gets that with the connection.
import type { IncomingMessage } from 'node:http'
import type { Connection } from '@quorate/core'
import type { KvCaller } from '@quorate/kv'
import type { Access } from './access.ts'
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

/** Signs users in; `access` says which clients may connect at all. */
export function connectionUsers(
  signIn: SignIn,
  access: Access = { callerOf: () => '' },
): ConnectionUsers {
  const by =
    (method: 'callerOf' | 'monitorOf'): ConnectionUsers['authenticate'] =>
    async (request) => {
      const refusal = access.networkRefusal?.(request)
      if (refusal !== undefined) throw refusal
      if (access.callerOf(request) === undefined) {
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
