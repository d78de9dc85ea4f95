// Holds a rolling restart at a host until its custom stores are migrated: the next host may be the last that can serve them.
import { setTimeout as delay } from 'node:timers/promises'
import { QuorateError } from '@quorate/core'

const WAIT_MS = 20_000
const POLL_MS = 500

/** @throws QuorateError `UNAVAILABLE` if the host's stores are not in service within 20 seconds */
export async function awaitMigrations({
  id,
  dashboard,
}: Readonly<Record<'id' | 'dashboard', string>>): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS)
  while (!signal.aborted) {
    const readiness = await fetch(new URL('/readyz?strict', dashboard), { signal })
      .then((response) => response.json() as Promise<{ reasons?: { group?: string }[] }>)
      .catch(() => undefined)
    if (readiness?.reasons?.every(({ group }) => group !== 'sets') === true) return
    await delay(POLL_MS)
  }
  const message = `host ${id} runs, but its custom stores are not migrated yet: check "quorate status" before you restart another host`
  throw new QuorateError('UNAVAILABLE', message)
}
