// The state and the actions of the demo, if the page is served by one.
import { useState } from 'preact/hooks'
import type { DemoAction, DemoView } from '../../src/dev/demo/demo-view.ts'
import { request, server } from '../data/api.ts'
import { usePoll } from '../data/use-poll.ts'

const LOADED = 'Added the missing keys below sample/. No existing key was changed'

export interface Demo {
  readonly view: DemoView
  readonly isBusy: boolean
  /** Why the last action failed. */
  readonly problem: string | undefined
  /** What the last action has done, if the page does not show that. */
  readonly notice: string | undefined
  readonly dismiss: () => void
  readonly run: (action: DemoAction) => void
}

/** `onChange` is called after every action. `consensus` is the cluster's algorithm, which a command can change too. */
export function useDemo(onChange: () => void, consensus: string | undefined): Demo | undefined {
  const [isRunning, setRunning] = useState(false)
  const [outcome, setOutcome] = useState<{ problem?: string; notice?: string }>({})
  const { data: view, refresh } = usePoll<DemoView>(
    server.isDemo ? 'demo' : undefined,
    () => request('/api/demo'),
    (last) => (isRunning || last?.step !== undefined ? 400 : 2_000),
  )
  const update = (isActive: boolean, result: typeof outcome = {}): void => {
    setRunning(isActive)
    setOutcome(result)
    refresh()
    if (!isActive) onChange()
  }
  const run = (action: DemoAction): void => {
    update(true)
    request('/api/demo', action).then(
      () => update(false, action.action === 'load' ? { notice: LOADED } : {}),
      (error: Error) => update(false, { problem: error.message }),
    )
  }
  return (
    view && {
      view: { ...view, consensus: consensus ?? view.consensus },
      isBusy: isRunning || view.step !== undefined,
      problem: outcome.problem,
      notice: outcome.notice,
      dismiss: () => setOutcome({}),
      run,
    }
  )
}
