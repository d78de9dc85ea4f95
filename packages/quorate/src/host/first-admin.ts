// Gives a cluster that has never had users its first administrator, or reports that the client port needs one (ADR 120).
import { named } from '@quorate/cluster/internal'
import { isLoopback, sleep } from '@quorate/core/internal'
import { PASSWORD_RULE, hashPassword, isValidPassword } from '../server/auth/passwords.ts'
import { readinessOf } from '../server/monitor/readiness.ts'
import { ADMIN } from './admin-sign-in.ts'
import { invalid } from './checks.ts'
import { clientEndpoint } from './endpoint.ts'
import type { HostParts } from './host-parts.ts'
import type { StartOptions } from './start-options.ts'
import { PROGRAM_WORDING } from './wording.ts'

const CALL_TIMEOUT_MS = 10_000
const RETRY_MS = 250
const PENDING = { code: 'JOINING', message: 'the first administrator does not exist yet' } as const

/** Why the client port refuses the network while there are no users; `undefined` if it needs none. */
export function networkRefusal(options: StartOptions): string | undefined {
  const { tls, insecure, wording = PROGRAM_WORDING } = options
  const hasCertificates = tls !== undefined && clientEndpoint(options).clientAuth === 'certificate'
  if (hasCertificates || insecure === true) return undefined
  return `this host knows no users, so it serves only loopback: add a user, set ${wording.adminPassword} or client certificates, or ${wording.option('insecure', true)} on a private network`
}

/**
 * Checks the password before anything is opened. The result works in the background, until the host closes.
 *
 * @throws QuorateError `INVALID_OPTIONS`
 */
export function planFirstAdmin(options: StartOptions): ((parts: HostParts) => void) | undefined {
  const { adminPassword } = options
  if (adminPassword !== undefined && !isValidPassword(adminPassword))
    throw invalid(`the password of the first administrator must have ${PASSWORD_RULE}`)
  if (adminPassword === 'undefined')
    throw invalid('the password of the first administrator is "undefined": set its variable')
  const { port, bind } = clientEndpoint(options)
  const refusal = port === undefined || isLoopback(bind) ? undefined : networkRefusal(options)
  if (adminPassword === undefined && refusal === undefined) return undefined
  return ({ host: { clock, logger }, kv, open }) => {
    const stop = new AbortController()
    const call = { timeoutMs: CALL_TIMEOUT_MS, signal: stop.signal }
    const attempt = async (): Promise<void> => {
      const { users, usersRemoved } = await kv.admin.placement(call)
      if (users !== undefined) return
      if (adminPassword !== undefined && !usersRemoved) {
        const password = await hashPassword(adminPassword)
        const change = { type: 'add', name: ADMIN, admin: true, password, ifFirst: true } as const
        await kv.admin.changeUsers(change, call)
        logger.info({ user: ADMIN }, 'the first administrator was created')
      } else if (refusal !== undefined) logger.warn({ alarm: 'credentials', bind }, refusal)
    }
    let isPending = true
    const run = async (): Promise<void> => {
      while (isPending && !stop.signal.aborted && kv.lifecycle === 'open') {
        try {
          await attempt()
          isPending = false
        } catch (error) {
          // The hosts may still be starting, or another host has just created the user.
          logger.debug({ error }, PENDING.message)
          await sleep(clock, RETRY_MS, stop.signal).catch(() => {})
        }
      }
    }
    const running = run()
    // A client that waits for readiness must be able to sign in.
    if (adminPassword !== undefined)
      readinessOf(kv).add(() => (isPending && !kv.access.isOn ? PENDING : undefined))
    const close = (): Promise<void> => {
      stop.abort()
      return running
    }
    open.push(named('the first administrator', { close }))
  }
}
