// Sends requests that change the state of a task, for example to start it or to record its outcome.
// `submit` sends requests to the leader of one shard. If a reshard has moved that shard's records,
// each response is `MOVED`. The caller can then use `follow`, which sends a request to the shard
// that now holds the task's key.
import type { CallOptions, ShardId } from '@quorate/core'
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
}

export function taskRequests({ spec, routes, send }: StoreAccess): TaskRequests {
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
  }
}
