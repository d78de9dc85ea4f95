// The suite for transports: every check by itself, and one call that registers them all with a
// test runner.
/**
 * Conformance tests for transports, client listeners and dialers.
 *
 * The checks work with any test runner, and declared capabilities determine which checks apply.
 * Deliberately faulty implementations show that the checks can fail.
 *
 * @packageDocumentation
 */
import { clientChecks } from './client-checks.ts'
import type { ClientHarness } from './client-harness.ts'
import { frameChecks } from './frame-checks.ts'
import { registerCheck, unsupported } from '../register-check.ts'
import type { ConformanceOptions } from '../test-runner.ts'
import type { TransportCheck, TransportHarness } from './harness.ts'
import { identityChecks } from './identity-checks.ts'
import { lifeChecks } from './life-checks.ts'
import { peerChecks } from './peer-checks.ts'

export type { ClientCheck, ClientEnds, ClientHarness } from './client-harness.ts'
export { clientChecks } from './client-checks.ts'
export { brokenClients, type BrokenClients } from './client-loopback.ts'
export type { ConformanceOptions, TestRunner } from '../test-runner.ts'
export type { TransportCheck, TransportHarness, TransportHosts } from './harness.ts'
export { brokenTransports, type BrokenTransport } from './broken.ts'

/** All checks of this suite. */
export const transportChecks: readonly TransportCheck[] = Object.freeze([
  ...lifeChecks,
  ...peerChecks,
  ...identityChecks,
  ...frameChecks,
])

/** Options of {@link transportConformance}. */
export interface TransportConformanceOptions extends ConformanceOptions, TransportHarness {}

/** Options of {@link clientConformance}. */
export interface ClientConformanceOptions extends ConformanceOptions, ClientHarness {}

/**
 * Registers the transport conformance suite with a test runner.
 *
 * Checks of capabilities missing from the transport's `supports` are skipped.
 *
 * @example
 * ```ts
 * import { describe, it } from 'node:test'
 * import { transportConformance } from '@quorate/conformance/transport'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * transportConformance({
 *   name: 'my transport',
 *   test: { describe, it },
 *   async create() {
 *     const network = memoryNetwork()
 *     return {
 *       transport: () => network.transport(),
 *       address: (host) => host,
 *       close: async () => {},
 *     }
 *   },
 * })
 * ```
 */
export function transportConformance(options: TransportConformanceOptions): void {
  const { name, test } = options
  test.describe(name, () => {
    for (const check of transportChecks) {
      registerCheck(options, check.name, async (skip) => {
        const reason = await skipReason(check, options)
        if (reason === undefined) await check.run(options)
        else skip(reason)
      })
    }
  })
}

/**
 * Registers the conformance suite for client listeners and dialers with a test runner.
 *
 * @example
 * ```ts
 * import { describe, it } from 'node:test'
 * import { clientConformance } from '@quorate/conformance/transport'
 * import { defaultLimits } from '@quorate/core'
 * import { memoryNetwork } from '@quorate/transport-memory'
 *
 * clientConformance({
 *   name: 'my client connections',
 *   test: { describe, it },
 *   async create() {
 *     const network = memoryNetwork({ limits: defaultLimits })
 *     return {
 *       listener: network.listener('a'),
 *       dialer: network.dialer(),
 *       address: () => 'a',
 *       nowhere: () => 'unused',
 *       close: async () => {},
 *     }
 *   },
 * })
 * ```
 */
export function clientConformance(options: ClientConformanceOptions): void {
  const { name, test } = options
  test.describe(name, () => {
    for (const check of clientChecks) registerCheck(options, check.name, () => check.run(options))
  })
}

async function skipReason(
  check: TransportCheck,
  harness: TransportHarness,
): Promise<string | undefined> {
  if (check.needs === undefined) return undefined
  const hosts = await harness.create(['a'])
  const transport = hosts.transport('a')
  const reason = unsupported(check.needs, transport.supports)
  await transport.close()
  await hosts.close()
  return reason
}
