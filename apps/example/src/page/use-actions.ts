// Posts the user's actions, and keeps the last failure.
import { useEffect, useRef, useState } from 'preact/hooks'

/** Posts an action, unless it is in flight already. `onDone` gets the response if the action succeeds. */
export type Act = (path: string, onDone?: (response: string) => void) => void

interface Actions {
  act: Act
  isBusy: boolean
  failure: string | undefined
  dismiss: () => void
}

export function useActions(isOffline: boolean): Actions {
  const inFlight = useRef(new Set<string>()).current
  const [state, setState] = useState<{ failure?: string }>({})
  const dismiss = (): void => setState({})
  // A failure is outdated once the app is back.
  useEffect(() => {
    if (!isOffline) dismiss()
  }, [isOffline])

  const act: Act = (path, onDone) => {
    if (inFlight.has(path)) return
    inFlight.add(path)
    dismiss()
    post(path)
      .finally(() => inFlight.delete(path))
      .then(onDone)
      .then(
        () => setState((before) => ({ ...before })),
        ({ message }: Error) => setState({ failure: `Failed: ${message}` }),
      )
  }
  return { act, isBusy: inFlight.size > 0, failure: state.failure, dismiss }
}

async function post(path: string): Promise<string> {
  const reply = await fetch(path, { method: 'POST' }).catch((cause: unknown) => {
    throw new Error('the app did not respond', { cause })
  })
  if (!reply.ok) throw new Error(await reply.text())
  return reply.text()
}
