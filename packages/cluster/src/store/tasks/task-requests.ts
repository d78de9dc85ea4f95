// Sends requests that change the state of a task, for example to start it or to record its outcome.
// `submit` sends requests to the leader of one shard. If a reshard has moved that shard's records,
// each response is `MOVED`. The caller can then use `follow`, which sends a request to the shard
// that now holds the task's key. `askStore` reaches the tasks of any store that this host runs.
import { QuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import type { Host } from '@quorate/runtime'
import { MOVED, isMovedError, linesOf } from '@quorate/runtime/internal'
import { followingMoves } from '../reshard/routes.ts'
import type { StoreAccess } from '../store-access.ts'
import { TAGS, taggedText } from '../tags.ts'

interface TaskRequests {
  submit(
    shard: ShardId,
    requests: readonly string[],
    options: CallOptions,
  ): Promise<readonly string[]>
  follow(key: string, request: string, options: CallOptions): Promise<string>
  askStore(
    store: string,
    place: string | ShardId,
    request: string,
    options: CallOptions,
  ): Promise<string>
}

const storesByHost = new WeakMap<Host, Map<string, StoreAccess>>()

/** Lets the other stores of its host ask a store about its tasks. */
export function addTaskStore(access: StoreAccess): void {
  const { host } = access.cluster
  const stores = storesByHost.get(host) ?? new Map<string, StoreAccess>()
  storesByHost.set(host, stores.set(access.spec.name, access))
}

export function taskRequests({ cluster, spec, routes, send }: StoreAccess): TaskRequests {
  const sendLines: TaskRequests['submit'] = (shard, requests, options) =>
    send(shard, taggedText([TAGS.commands], requests.join('\n')), options).then(linesOf)
  return {
    submit: (shard, requests, options) =>
      sendLines(shard, requests, options).catch((error: unknown) => {
        if (isMovedError(error)) return requests.map(() => MOVED)
        throw error
      }),
    follow: (key, request, options) =>
      followingMoves(routes, options, async (layouts, left) => {
        const [response = '{}'] = await sendLines(
          (layouts ?? spec.partitioner).shardOf(key),
          [request],
          left,
        )
        return response
      }),
    async askStore(store, place, request, options) {
      const access = storesByHost.get(cluster.host)?.get(store)
      // A request would create the store, which a restore may be about to do.
      if (access === undefined || !(await access.exists(options)))
        throw new QuorateError('UNAVAILABLE', `host ${cluster.host.id} has no store "${store}"`)
      const { follow, submit } = taskRequests(access)
      if (typeof place === 'string') return follow(place, request, options)
      return (await submit(place, [request], options))[0] ?? '{}'
    },
  }
}
