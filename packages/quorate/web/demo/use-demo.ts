// The state and the actions of the demo, if the page is served by one.
import { useState } from 'preact/hooks'
import type { DemoAction, DemoView } from '../../src/dev/demo/demo-view.ts'
import { request, server } from '../data/api.ts'
import { usePoll } from '../data/use-poll.ts'

export interface Demo {
  readonly view: DemoView
  readonly isBusy: boolean
  /** Why the last action failed. */
  readonly problem: string | undefined
  readonly dismiss: () => void
  readonly run: (action: DemoAction) => void
}

/** `onChange` is called after every action. `consensus` is the cluster's algorithm, which a command can change too. */
export function useDemo(onChange: () => void, consensus: string | undefined): Demo | undefined {
  const [isRunning, setRunning] = useState(false)
  const [problem, setProblem] = useState<string>()
  const { data: view, refresh } = usePoll<DemoView>(
    server.isDemo ? 'demo' : undefined,
    () => request('/api/demo'),
    (last) => (isRunning || last?.step !== undefined ? 400 : 2_000),
  )
  const update = (isActive: boolean, error?: Error): void => {
    setRunning(isActive)
    setProblem(error?.message)
    refresh()
    if (!isActive) onChange()
  }
  const run = (action: DemoAction): void => {
    update(true)
    request('/api/demo', action).then(
      () => update(false),
      (error: Error) => update(false, error),
    )
  }
  return (
    view && {
      view: { ...view, consensus: consensus ?? view.consensus },
      isBusy: isRunning || view.step !== undefined,
      problem,
      dismiss: () => setProblem(undefined),
      run,
    }
  )
}
