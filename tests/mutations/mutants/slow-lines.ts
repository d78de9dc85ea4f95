import type { Mutant } from '../src/mutant.ts'

const liveness = 'packages/transport-ws/test/liveness.test.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'slow-lines-users-in-short-attempts',
    file: 'packages/kv/src/placement/user-keeper.ts',
    find: "this.#isReadLong ||= isQuorateError(error, 'TIMEOUT')",
    replace: '',
    breaks: 'A host learns megabytes of users over a slow line.',
    killedBy: [{ file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'MB of users' }],
  },
  {
    id: 'slow-lines-size-of-users-forgotten',
    file: 'packages/kv/src/placement/user-keeper.ts',
    find: 'bytes.length > LONG_READ_BYTES',
    replace: 'false',
    breaks: 'Megabytes of users cross a slow line once for each change.',
    killedBy: [{ file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'MB of users' }],
  },
  {
    id: 'slow-lines-pings-twice-as-far-apart',
    file: 'packages/transport-ws/src/paced-sender.ts',
    find: 'this.#sincePing + message.length > PIECE_BYTES',
    replace: 'this.#sincePing > PIECE_BYTES',
    breaks: 'A line of 230 kbit/s is taken for dead while it carries messages of 250 kB.',
    killedBy: [{ file: liveness, name: 'a little below the distance of pings' }],
  },
  {
    id: 'slow-lines-reader-stays-silent',
    file: 'packages/transport-ws/src/liveness.ts',
    find: 'const REPORTED_BYTES_MIN = 4_096',
    replace: 'const REPORTED_BYTES_MIN = Infinity',
    breaks: 'A slow line is taken for dead during each piece of a very large message.',
    killedBy: [{ file: liveness, name: 'whose pieces take longer than three checks' }],
  },
  {
    id: 'slow-lines-large-frames-both-ways',
    file: 'packages/transport-ws/src/liveness.ts',
    find: 'Math.max(frameBytesMax, defaultLimits.frameBytesMax)',
    replace: 'defaultLimits.frameBytesMax',
    breaks:
      'Hosts that send each other frames above 18 MiB over a slow line close their connection.',
    killedBy: [{ file: liveness, name: 'answers wait behind' }],
  },
  {
    id: 'slow-lines-late-map-is-discarded',
    file: 'packages/kv/src/client/connect.ts',
    find: "'', onReply, this.#refreshes)",
    replace: "'', onReply)",
    breaks: 'A client whose map takes over two seconds never finds a shard that has moved.',
    killedBy: [{ file: 'packages/kv/test/client/connect.test.ts', name: 'a shard that has moved' }],
  },
  {
    id: 'slow-lines-late-ranges-are-discarded',
    file: 'packages/kv/src/routing/router.ts',
    find: 'onReply, this.#mapAttempts)',
    replace: 'onReply)',
    breaks: 'A client whose map takes over two seconds never finds keys that were in transit.',
    killedBy: [{ file: 'packages/kv/test/client/connect.test.ts', name: 'that were in transit' }],
  },
  {
    id: 'slow-lines-map-in-short-attempts',
    file: 'packages/kv/src/placement/map-reader.ts',
    find: 'bytes.length > BRIEF_BYTES_MAX',
    replace: 'bytes.length < 0',
    breaks: 'A host learns a large shard map over a slow line.',
    killedBy: [{ file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'map of 300 kB' }],
  },
  {
    id: 'slow-lines-routes-wait-for-whole-map',
    file: 'packages/kv/src/placement/reconciler.ts',
    find: 'await this.#waitFor(this.#tryFetch(MAP_TIMEOUT_MS), MAP_TIMEOUT_MS)',
    replace: 'await this.#tryFetch(MAP_TIMEOUT_MS)',
    breaks: 'A host answers with its routes while it reads a large shard map.',
    killedBy: [{ file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'on its way to it' }],
  },
  {
    id: 'slow-lines-admin-map-in-short-attempts',
    file: 'packages/kv/src/placement/admin.ts',
    find: 'if (readMap !== undefined) return',
    replace: 'if (readMap !== undefined && options.timeoutMs === -1) return',
    breaks: 'The administration of a host reads a large shard map over a slow line.',
    killedBy: [{ file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'splits a range' }],
  },
  {
    id: 'slow-lines-admin-map-shared',
    file: 'packages/kv/src/placement/map-reader.ts',
    find: 'return decodeShardMap(encodeAnswerJson(map))',
    replace: 'return map',
    breaks: 'A caller that changes its shard map does not change that of the host.',
    killedBy: [
      { file: 'packages/kv/test/placement/slow-lines.test.ts', name: 'a copy of the map' },
    ],
  },
]
