// Certificates that were issued in the past.
import { vi } from 'vitest'
import type { PemPair } from '../../src/tls/issue.ts'

export const DAY_MS = 86_400_000

/** Issues a certificate with the wall clock set back. No host may run meanwhile. */
export async function daysAgo(days: number, create: () => Promise<PemPair>): Promise<PemPair> {
  const thenMs = Date.now() - days * DAY_MS
  const clock = vi.spyOn(Date, 'now').mockReturnValue(thenMs)
  return create().finally(() => clock.mockRestore())
}
