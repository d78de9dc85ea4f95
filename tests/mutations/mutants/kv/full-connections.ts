import type { Mutant } from '../../src/mutant.ts'

const BURSTS = 'tests/integration/test/capacity/client-bursts.test.ts'
const SERVE = 'packages/kv/test/server/serve.test.ts'
const FRAMES = 'packages/kv/test/client/small-frames.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'full-connections-answers-do-not-wait',
    file: 'packages/cluster/src/rpc/server/response-queue.ts',
    find: 'connection.mustWait?.(frame.length,',
    replace: 'connection.mustWait?.(-Infinity,',
    breaks: 'A burst of answers ends the connection of a healthy client.',
    killedBy: [{ file: BURSTS, name: 'WebSocket' }],
  },
  {
    id: 'full-connections-requests-do-not-wait',
    file: 'packages/cluster/src/rpc/send-queue.ts',
    find: 'mustWait?.(this.#out.length + bytes,',
    replace: 'mustWait?.(-Infinity,',
    breaks: 'A burst of requests is dropped and sent again and again.',
    killedBy: [{ file: BURSTS, name: 'memory' }],
  },
  {
    id: 'full-connections-reads-are-kept',
    file: 'packages/kv/src/server/kv-session.ts',
    find: "const isRead = request.kind === 'query' ||",
    replace: "const isRead = request.kind === 'map' ||",
    breaks: 'A host keeps the answers to all reads of a slow client.',
    killedBy: [{ file: SERVE, name: 'keeps few answers' }],
  },
  {
    id: 'full-connections-no-total-limit',
    file: 'packages/cluster/src/rpc/server/response-queue.ts',
    find: 'context.onOverflow)',
    replace: 'undefined)',
    breaks: 'Clients that do not read fill the memory of a host.',
    killedBy: [{ file: SERVE, name: 'holds most' }],
  },
  {
    id: 'full-connections-postponed-reads-leak',
    file: 'packages/cluster/src/rpc/server/served-client.ts',
    find: 'for (const call of this.#postponed.keys()) this.#admission.release(call)',
    replace: '',
    breaks: 'The postponed reads of closed connections fill the request pool permanently.',
    killedBy: [
      {
        file: 'tests/integration/test/capacity/connection-guards.long.test.ts',
        name: 'closed connection',
      },
    ],
  },
  {
    id: 'full-connections-answer-not-shortened',
    file: 'packages/kv/src/protocol/watch-page.ts',
    find: "kind === 'query' && !isMerged",
    replace: "kind === 'map' && !isMerged",
    breaks: '`getMany` fails on hosts with small frames.',
    killedBy: [{ file: FRAMES, name: 'by getMany' }],
  },
  {
    id: 'full-connections-long-answer-repeated',
    file: 'packages/cluster/src/rpc/routed-call.ts',
    find: "error.reason === 'exceeds-frame'",
    replace: 'false',
    breaks: 'A transaction whose answer exceeds a frame is repeated until its time is over.',
    killedBy: [{ file: FRAMES, name: 'fails at once' }],
  },
  {
    id: 'full-connections-requests-exceed-frame',
    file: 'packages/cluster/src/rpc/channel.ts',
    find: 'batchBytesMax: welcome.commandBytesMax',
    replace: 'batchBytesMax: Infinity',
    breaks: 'Requests that together exceed a frame are dropped.',
    killedBy: [{ file: FRAMES, name: 'sent once' }],
  },
  {
    id: 'full-connections-backup-page-exceeds-frame',
    file: 'packages/kv/src/backup/captures.ts',
    find: 'Math.min(bytesMax, PAGE_BYTES)',
    replace: 'PAGE_BYTES',
    breaks: 'A backup fails on hosts with small frames.',
    killedBy: [{ file: FRAMES, name: 'by backup' }],
  },
  {
    id: 'full-connections-silent-host-has-all-time',
    file: 'packages/cluster/src/rpc/pool.ts',
    find: 'setTimer(shareMs, askNext)',
    replace: 'setTimer(shareMs + request.timeoutMs, askNext)',
    breaks: 'A frozen host uses up the time limit of `status`.',
    killedBy: [{ file: 'packages/kv/test/client/connect.test.ts', name: 'first is silent' }],
  },
  {
    id: 'full-connections-listener-limits-answers',
    file: 'packages/transport-ws/src/client-listener.ts',
    find: 'Math.max(frameBytesMax, context.limits.frameBytesMax)',
    replace: 'frameBytesMax',
    breaks: 'A listener with small frames ends the connection at each long answer.',
    killedBy: [{ file: BURSTS, name: 'listener with small frames' }],
  },
  {
    id: 'full-connections-listener-limit-unknown',
    file: 'packages/kv/src/server/kv-session.ts',
    find: 'Math.min(store.commandBytesMax, fitting)',
    replace: 'Math.max(store.commandBytesMax, fitting)',
    breaks: 'Clients send frames that their listener refuses, until their time is over.',
    killedBy: [{ file: BURSTS, name: 'listener with small frames' }],
  },
]
