// Schedules the user's actions, and lists those that are running or waiting.
import { queue, type Queue } from './queue.ts'

export interface Action {
  /** The short name, for the chart. */
  label: string
  /** What the page says while the action runs or waits. */
  text: string
  isWaiting: boolean
}

/** In the order of their requests. */
export const actions = new Set<Action>()

/** Swaps, reshards, additions and removals run one at a time. Other requests never wait for them. */
export const inTurn: Queue = queue()
export const atOnce: Queue = (work) => work()

export async function schedule<T>(
  when: Queue,
  names: Pick<Action, 'label' | 'text'>,
  work: () => Promise<T>,
): Promise<T> {
  const action = { ...names, isWaiting: true }
  actions.add(action)
  return when(() => {
    action.isWaiting = false
    return work()
  }).finally(() => actions.delete(action))
}
