// How a new host joins a running cluster: it sends its name and address to one of the hosts, and
// receives the options of the cluster and the addresses of all others.
import { isQuorateError, QuorateError } from '@quorate/core'
import { shownAddress, sleep } from '@quorate/core/internal'
import type { HostedKv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import { askHost, askInTurn } from './ask-host.ts'
import type { HostCredentials } from './ask-host.ts'
import { isClusterPlan, isHostEntry } from './host-table.ts'
import { CommandEnd } from '../process/exit-codes.ts'
import type { JoinAnswer, JoinRequest } from './host-directory.ts'

/** The HTTP path of requests to join and leave. */
export const HOSTS_PATH = '/api/hosts'
const CALL_TIMEOUT_MS = 5_000
const RETRY_MS = 100

/** No host has admitted this one, and one has asked for a token: so the cluster exists. */
export class JoinUnauthorized extends CommandEnd {}

/**
 * Asks the hosts at `addresses`, one after the other, to admit a host.
 *
 * @throws CommandEnd `config` where one refuses, `unavailable` where none answers
 * @throws QuorateError `INVALID_OPTIONS` if the cluster has other options than expected
 */
export async function askToJoin(
  addresses: readonly string[],
  request: JoinRequest,
  credentials: HostCredentials = {},
): Promise<JoinAnswer> {
  let failure = ''
  let needsToken = false
  // The map tells whether a known host without data has lost it.
  const turns = askInTurn(addresses, request.fresh && !request.rejoin, (address, timeoutMs) =>
    askHost(address, 'POST', HOSTS_PATH, request, credentials, timeoutMs),
  )
  for await (const { address, answer: answered } of turns) {
    if (answered instanceof Error) {
      failure = reasonOf(answered)
      continue
    }
    const { status } = answered
    const answer = (answered.body ?? {}) as Partial<JoinAnswer> & {
      error?: { code?: string; message?: string }
    }
    const { code, message = '' } = answer.error ?? {}
    if (code === 'INVALID_OPTIONS') throw new QuorateError(code, message)
    if (status === 409) throw new CommandEnd('config', message)
    if (status !== 200) {
      failure = message || `it answered with HTTP status ${status}`
      needsToken ||= status === 401
      if (status === 401) failure += '; a host joins with the token of an admin: --token-file'
      continue
    }
    const { plan, from, hosts } = answer
    const fits = isClusterPlan(plan) && Array.isArray(hosts) && hosts.every(isHostEntry)
    if (!fits || from === undefined) {
      throw new CommandEnd('config', `${shownAddress(address)} is not a host of a quorate cluster`)
    }
    // A host that is bound to every address does not know its own.
    const { protocol, hostname } = new URL(address)
    const own = `${protocol}//${hostname}:${from.peerPort}`
    return {
      plan,
      from,
      hosts: hosts.map((entry) =>
        entry.peer === '' && entry.id === from.id ? { ...entry, peer: own } : entry,
      ),
    }
  }
  const message = `no host answers at ${addresses.map(shownAddress).join(', ')}: ${failure}`
  throw new (needsToken ? JoinUnauthorized : CommandEnd)('unavailable', message)
}

/** Lets a host get replicas, unless it may already; waits for hosts that are starting too. */
export async function joinPlacement(
  kv: Pick<HostedKv, 'admin'>,
  { id, clock }: Pick<Host, 'id' | 'clock'>,
  timeoutMs: number,
  signal?: AbortSignal,
  mayJoin: () => boolean = () => true,
): Promise<void> {
  const deadline = clock.now() + timeoutMs
  const options = { timeoutMs: CALL_TIMEOUT_MS, signal }
  for (;;) {
    try {
      const { hosts } = await kv.admin.placement(options)
      if (!Object.hasOwn(hosts, id) && mayJoin()) await kv.admin.join(id, options)
      return
    } catch (error) {
      const waits = isQuorateError(error) && (error.retryable || error.code === 'TIMEOUT')
      if (!waits || signal?.aborted === true || clock.now() > deadline) throw error
    }
    await sleep(clock, RETRY_MS)
  }
}

/**
 * Reports to the hosts that one has left the placement; resolves with whether one of them answered.
 */
export async function tellOfLeaving(
  addresses: readonly string[],
  id: string,
  credentials: HostCredentials = {},
): Promise<boolean> {
  const turns = askInTurn(addresses, true, (address, timeoutMs) =>
    askHost(address, 'DELETE', HOSTS_PATH, { id }, credentials, timeoutMs),
  )
  for await (const { answer } of turns) {
    if (!(answer instanceof Error) && answer.status === 200) return true
  }
  return false
}

/** Whether a host with this name answers one of the hosts at `addresses`. */
export function answers(
  addresses: readonly string[],
  id: string,
  credentials?: HostCredentials,
): Promise<boolean> {
  return anyReports('reachable', addresses, id, credentials)
}

/** Whether one of the hosts at `addresses` has a host with this name in its address table. */
export function isListed(
  addresses: readonly string[],
  id: string,
  credentials?: HostCredentials,
): Promise<boolean> {
  return anyReports('listed', addresses, id, credentials)
}

async function anyReports(
  fact: 'reachable' | 'listed',
  addresses: readonly string[],
  id: string,
  credentials: HostCredentials = {},
): Promise<boolean> {
  const path = `${HOSTS_PATH}?id=${encodeURIComponent(id)}`
  for (const address of addresses) {
    const answer = await askHost(address, 'GET', path, undefined, credentials).catch(
      () => undefined,
    )
    if ((answer?.body as Record<string, unknown> | undefined)?.[fact] === true) return true
  }
  return false
}

/** Some errors of the system have a code and no words. */
function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  return message || (code ?? 'it does not answer')
}
