// A lab that runs in the live server, behind the same interface as one in the page.
import type { ErrorCode } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { checkCommand, writeScript } from '../engine/commands.ts'
import { Flights } from '../engine/flights.ts'
import type { Lab } from '../engine/lab.ts'
import type { LabSettings } from '../engine/settings.ts'
import type { Snapshot } from '../live/protocol.ts'
import { REPORT_MS } from '../live/protocol.ts'
import { FIRST_SCENE, writeScene } from './address.ts'

/** Frames are shown this much later, when all of them have reached the page. */
const LAG_MS = 4 * REPORT_MS

async function post<T>(path: string): Promise<T> {
  const response = await fetch(`api/${path}`, { method: 'POST' }).catch((cause: unknown) => {
    const message = 'the server does not answer; run "npm run lab -- --live" and reload the page'
    throw new QuorateError('UNAVAILABLE', message, { cause })
  })
  if (response.ok) return (await response.json()) as T
  const { code, message } = (await response.json()) as { code: ErrorCode; message: string }
  throw new QuorateError(code, message)
}

/** Starts a cluster of processes. */
export async function remoteLab(settings: LabSettings): Promise<Lab> {
  const id = await post<string>(`create/?${writeScene({ ...FIRST_SCENE, settings }).slice(1)}`)
  const flights = new Flights()
  let snapshot: Snapshot
  let updatedAt = 0
  const update = async (script = ''): Promise<void> => {
    snapshot = await post<Snapshot>(`update/${id}?${script}`)
    updatedAt = performance.now()
    for (const flight of snapshot.flights) flights.add(flight)
  }
  const now = (): number =>
    Math.max(0, snapshot.state.nowMs + performance.now() - updatedAt - LAG_MS)
  const close = (): void => {
    removeEventListener('pagehide', close)
    navigator.sendBeacon(`api/close/${id}`)
  }
  addEventListener('pagehide', close)
  await update()
  return {
    settings,
    traceHash: '',
    get script() {
      return snapshot.script
    },
    get nowMs() {
      return now()
    },
    async advance() {
      if (performance.now() >= updatedAt + REPORT_MS) await update()
    },
    async command(command) {
      checkCommand(command)
      await update(writeScript([{ atMs: 0, command }]))
    },
    state: () => snapshot.state,
    flights: (fromMs = now(), toMs = fromMs) => flights.between(fromMs, toMs),
    verdict: () => snapshot.verdict,
    close,
  }
}
