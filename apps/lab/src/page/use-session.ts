// Connects a session to the component that shows it.
import { useMemo, useState } from 'preact/hooks'
import { FIRST_SCENE } from './address.ts'
import type { Engine } from './session.ts'
import { Session } from './session.ts'

/** Whether the reader has asked for reduced motion. */
export const prefersStill = (): boolean => matchMedia('(prefers-reduced-motion: reduce)').matches

/** A session whose changes render the component again. */
export function useSession(engine: Engine): Session {
  const [, setDrawn] = useState(0)
  return useMemo(() => new Session(engine, FIRST_SCENE, () => setDrawn((count) => count + 1)), [])
}
