// Bugs that each break one documented promise of the runtime, the storage on disk and the WebSocket transport.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'documented-hosts-runtime-lost-call-reported-as-unsent',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: "new QuorateError('OUTCOME_UNKNOWN', `the connection to",
    replace: "new QuorateError('UNAVAILABLE', `the connection to",
    breaks: 'A call whose connection is lost is reported as certainly not sent.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/forwarding.test.ts',
        name: 'a forwarded proposal has an unknown outcome where the connection is lost after it left, and is not tried again',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-failed-call-keeps-its-slot',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: 'this.#release(from)\n        fail(error)',
    replace: 'fail(error)',
    breaks: 'A call whose handler fails keeps its place in the limit of concurrent calls for ever.',
    killedBy: [
      {
        file: 'packages/runtime/test/host/host-lifecycle.test.ts',
        name: 'calls of all peers together are limited, and those that fail make room',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-stop-hides-unknown-outcome',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'rejectAll(unknownOutcome(cause), cause)',
    replace: 'rejectAll(cause, cause)',
    breaks:
      'Proposals that are already in the log reject with the cause of a stop instead of OUTCOME_UNKNOWN.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/driver.test.ts',
        name: 'closing ends everything that waits, leaves no timer, and can be done twice',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-staleness-bounds-share-round',
    file: 'packages/runtime/src/replica/barriers.ts',
    find: '`${mode.maxStalenessMs}`',
    replace: "'stale'",
    breaks: 'Reads of one turn with different bounds on staleness all get the bound of the first.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'reads of one turn reach the core each with its own mode and bound',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-snapshot-bytes-never-reset',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'this.#bytesSince = 0\n          resolve(',
    replace: 'resolve(',
    breaks: 'Once everyBytes has been reached, a snapshot is taken after every batch of commands.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'everyBytes counts all batches since the last snapshot',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-successor-room-inverted',
    file: 'packages/runtime/src/replica/successor.ts',
    find: "needsRoom ? undefined : best('cramped')",
    replace: "needsRoom ? best('cramped') : undefined",
    breaks:
      'A closing leader does not hand over to a member that is low on space, and a leader without space does.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/room.test.ts',
        name: 'a leader on a disk that is nearly full keeps leading where no member has more room',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-restarting-peer-holds-log',
    file: 'packages/runtime/src/snapshot/checkpointer.ts',
    find: 'if (offset <= (hold.offsets.get(from) ?? -1)) return',
    replace: 'if (offset === hold.offsets.get(from)) return',
    breaks:
      'A peer that starts a snapshot transfer again and again keeps the log of a durable state machine from being truncated.',
    killedBy: [
      {
        file: 'packages/runtime/test/snapshot/snapshots.test.ts',
        name: 'only by progress: a new start',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-turn-bytes-not-summed',
    file: 'packages/runtime/src/lanes/apply-lane.ts',
    find: 'this.#turnBytes += entryBytes(',
    replace: 'this.#turnBytes = entryBytes(',
    breaks: 'A group applies up to 1,024 large entries in one turn instead of 1 MiB.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/fairness.test.ts',
        name: 'a group that is flooded applies a bounded number of entries a turn, and then lets others go on',
      },
    ],
  },
  {
    id: 'documented-hosts-runtime-close-discards-partial-snapshot',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'writer.close({ keep })',
    replace: 'writer.close({ keep: keep && !signal.aborted })',
    breaks: 'Closing a replica discards the part of a snapshot that it has fetched.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'the transfer of a snapshot resumes after a restart of its receiver',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-meta-keeps-oldest-votes',
    file: 'packages/storage-fs/src/log/meta-writer.ts',
    find: '[...this.#hardStates.values()].toReversed()',
    replace: '[...this.#hardStates.values()]',
    breaks:
      'With more groups than a slot holds, the newest hard states are the ones without a second copy.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/running.test.ts',
        name: 'the second copy of votes has the newest first, also after a restart, and none of a dropped group',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-snapshot-name-not-synced',
    file: 'packages/storage-fs/src/snapshots/snapshot-writer.ts',
    find: "{ op: 'syncDir', path: `${directory}/${SNAPSHOT_DIRECTORY}` }",
    replace: "{ op: 'syncDir', path: directory }",
    breaks:
      'The final name of a snapshot is not durable when the log records it, since the wrong directory is synced.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/space/collection.test.ts',
        name: 'restores no dropped group',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-start-removes-previous-snapshot',
    file: 'packages/storage-fs/src/snapshots/snapshot-sweep.ts',
    find: '![image.snapshot?.id, image.previous?.id].includes(id)',
    replace: 'id !== image.snapshot?.id',
    breaks: 'A start removes the older of the two snapshots of each group.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/lifecycle/lifecycle.test.ts',
        name: 'a start removes unfinished files and unused snapshots, and no other files',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-older-format-refused',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'found.format <= expected.format',
    replace: 'found.format === expected.format',
    breaks: 'A group that was written in an older format of its algorithm is refused.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/conformance.test.ts',
        name: 'fsStorage over a file system in memory, in /data data of another algorithm, or of a newer format, is refused',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-lost-log-starts-empty',
    file: 'packages/storage-fs/src/recovery/recovery.ts',
    find: 'if (!used && seq === 0) return',
    replace: 'if (!used || seq === 0) return',
    breaks: 'A used directory whose log is gone starts as a new store if it has no snapshot.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/damage.test.ts',
        name: 'a log of 64 KiB refuses to open when a segment, the meta file or the whole log is gone',
      },
    ],
  },
  {
    id: 'documented-hosts-storage-fs-collection-forgets-empty-group',
    file: 'packages/storage-fs/src/log/collection.ts',
    find: 'told < limit || entries.length > 0',
    replace: '(told < limit && table.last >= table.first) || entries.length > 0',
    breaks: 'The state of a group without entries is not copied before its segment is removed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/space/collection.test.ts',
        name: 'copies the records of idle groups',
      },
    ],
  },
  {
    id: 'documented-hosts-transport-ws-dns-name-overrides-uri',
    file: 'packages/transport-ws/src/tls.ts',
    find: 'if (uris.length > 0) return uris.includes(`URI:quorate://${cluster}/${host}`)',
    replace: 'if (uris.includes(`URI:quorate://${cluster}/${host}`)) return true',
    breaks:
      'A DNS name in a certificate is accepted although its URI names another cluster or host.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/certificate-names.test.ts',
        name: 'URI:quorate://c/z, DNS:b',
      },
    ],
  },
  {
    id: 'documented-hosts-transport-ws-backoff-reset-inverted',
    file: 'packages/transport-ws/src/link.ts',
    find: 'this.#since >= STABLE_MS',
    replace: 'this.#since < STABLE_MS',
    breaks: 'The back-off is reset after connections that end at once, and not after stable ones.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/link.test.ts',
        name: 'a short-lived connection does not reset the backoff',
      },
    ],
  },
  {
    id: 'documented-hosts-transport-ws-dialer-check-timer-leaks',
    file: 'packages/transport-ws/src/client-dialer.ts',
    find: "ws.once('close', () => timer.cancel())",
    replace: "ws.once('error', () => timer.cancel())",
    breaks: 'The timer that checks a client connection goes on after the connection is closed.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/options.test.ts',
        name: 'a dialer in Node escapes and truncates',
      },
    ],
  },
  {
    id: 'documented-hosts-transport-ws-bulk-fills-whole-queue',
    file: 'packages/transport-ws/src/send-queue.ts',
    find: '> this.#bytesMax / 2',
    replace: '> this.#bytesMax',
    breaks: 'Bulk frames may fill the whole queue of a peer.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/send-queue.test.ts',
        name: 'limits the bulk lane to half of its capacity',
      },
    ],
  },
]
