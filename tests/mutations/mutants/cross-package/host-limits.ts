import type { Mutant } from '../../src/mutant.ts'

const file = 'tests/integration/test/capacity/host-limits.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'host-limits-envelope-counts',
    file: 'packages/runtime/src/host/core-limits.ts',
    find: 'limits.commandBytesMax + ENVELOPE_BYTES_MAX',
    replace: 'limits.commandBytesMax',
    breaks: 'The largest command is refused, and all others of its turn with it.',
    killedBy: [{ file, name: 'the largest command' }],
  },
  {
    id: 'host-limits-message-exceeds-frame',
    file: 'packages/runtime/src/host/core-limits.ts',
    find: 'limits.frameBytesMax / 2',
    replace: 'limits.frameBytesMax',
    breaks: 'A follower never gets a message of many small entries.',
    killedBy: [{ file, name: 'under raft many small entries' }],
  },
  {
    id: 'host-limits-chunk-exceeds-frame',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'limits.snapshotChunkBytes, fitting,',
    replace: 'limits.snapshotChunkBytes,',
    breaks: 'No snapshot arrives where a frame is smaller than a chunk.',
    killedBy: [{ file, name: 'a snapshot arrives' }],
  },
  {
    id: 'host-limits-frame-exceeds-queue',
    file: 'packages/runtime/src/rpc/outbox.ts',
    find: 'limits.sendQueueBytesMax / 2',
    replace: 'Infinity',
    breaks: 'The messages of one turn leave in frames that a transport has room for.',
    killedBy: [
      { file: 'packages/runtime/test/rpc/frames.test.ts', name: 'half of the send queue' },
    ],
  },
  {
    id: 'host-limits-large-frame-never-sent',
    file: 'packages/transport-memory/src/transport.ts',
    find: 'isFull && link.queuedBytes > limits.sendQueueBytesMax / 2',
    replace: 'isFull',
    breaks: 'A command that is larger than the send queue stops all writes of its group.',
    killedBy: [
      {
        file: 'tests/integration/test/capacity/host-limits.test.ts',
        name: 'larger than the send queue',
      },
    ],
  },
  {
    id: 'host-limits-frame-limit-wraps',
    file: 'packages/transport-ws/src/paced-sender.ts',
    find: '0x7fffffff',
    replace: 'Infinity',
    breaks: 'A limit on frames above 32 bits lets only tiny messages through.',
    killedBy: [
      { file: 'packages/transport-ws/test/large-limits.test.ts', name: 'hosts exchange frames' },
    ],
  },
  {
    id: 'host-limits-large-frame-starves',
    file: 'packages/transport-ws/src/channel.ts',
    find: 'sendQueueBytesMax / 2',
    replace: '0',
    breaks: 'A command that is larger than the send queue is never sent on a busy link.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/large-limits.test.ts',
        name: 'larger than the send queue',
      },
    ],
  },
  {
    id: 'host-limits-large-frame-starves-in-memory',
    file: 'packages/transport-memory/src/transport.ts',
    find: 'link.queuedBytes > limits.sendQueueBytesMax / 2',
    replace: 'link.queuedBytes > 0',
    breaks: 'A command that is larger than the send queue is never sent on a busy link.',
    killedBy: [
      { file: 'packages/transport-memory/test/network.test.ts', name: 'behind small ones' },
    ],
  },
  {
    id: 'host-limits-large-message-unreported',
    file: 'packages/runtime/src/host/message-sender.ts',
    find: 'quietUntil.get(replica) ?? now',
    replace: 'quietUntil.get(replica) ?? Infinity',
    breaks: 'A message that exceeds a frame stops a replica without a warning.',
    killedBy: ['packages/runtime/test/rpc/large-messages.test.ts'],
  },
]
