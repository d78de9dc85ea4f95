// The cluster's state and history. After the first response, only what has changed is transferred.
import type { ClusterView, ConsoleState } from '../../src/server/console/view.ts'
import { request } from './api.ts'
import type { Polled } from './use-poll.ts'
import { usePoll } from './use-poll.ts'

const POINTS_MAX = 720

/** The state with its view. */
export type Cluster = ConsoleState & { readonly view: ClusterView }

/** Follows the cluster. */
export function useCluster(): Polled<Cluster> {
  return usePoll<Cluster>('cluster', async (last, isAsked) => {
    const before = isAsked ? undefined : last
    const query = before
      ? `since=${before.points.at(-1)?.atMs ?? 0}&view=${before.viewId}`
      : 'fresh'
    const state = await request<ConsoleState>(`/api/console/state?${query}`)
    const points = [...(before?.points ?? []), ...state.points].slice(-POINTS_MAX)
    // Behind a load balancer, a host of release 0.2.0 may respond.
    const view = { stores: [], ...(state.view ?? before?.view) } as ClusterView
    return { ...state, points, view }
  })
}
