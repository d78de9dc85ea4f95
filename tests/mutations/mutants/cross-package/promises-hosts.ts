// Bugs that each break one documented promise of the runtime, the storage on disk and the WebSocket transport.
// They were written from the documents and the sources, without reading the tests.

import type { Mutant } from '../../src/mutant.ts'

export const mutants: readonly Mutant[] = [
  {
    id: 'promises-hosts-staleness-bounds-share-round',
    file: 'packages/runtime/src/replica/barriers.ts',
    find: "typeof mode === 'string' ? mode : `${mode.maxStalenessMs}`",
    replace: "typeof mode === 'string' ? mode : 'stale'",
    breaks: 'A read gets the `maxStalenessMs` of another read in the same turn.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'reads of one turn reach the core each with its own mode and bound',
      },
    ],
  },
  {
    id: 'promises-hosts-large-result-denied',
    file: 'packages/runtime/src/rpc/calls.ts',
    find: "fail(new QuorateError('OUTCOME_UNKNOWN', 'the result exceeds a frame'))",
    replace: "fail(new QuorateError('LIMIT_EXCEEDED', 'the result exceeds a frame'))",
    breaks:
      'A call or forwarded proposal that has run is reported as refused if its result exceeds a frame.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'a call that exceeds a frame says whether its handler has run',
      },
    ],
  },
  {
    id: 'promises-hosts-snapshot-bytes-not-summed',
    file: 'packages/runtime/src/snapshot/snapshot-taker.ts',
    find: 'this.#bytesSince += bytes',
    replace: 'this.#bytesSince = bytes',
    breaks: '`everyBytes` counts only the last batch, so that the log is not compacted.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'everyBytes counts all batches since the last snapshot',
      },
    ],
  },
  {
    id: 'promises-hosts-change-denied-at-close',
    file: 'packages/runtime/src/replica/replica.ts',
    find: 'this.#calls?.rejectAll(unknownOutcome(cause))',
    replace: 'this.#calls?.rejectAll(cause)',
    breaks:
      'A change of members that may still commit is reported as failed when its replica stops.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/driver.test.ts',
        name: 'ends everything that waits, leaves no timer, and can be done twice',
      },
    ],
  },
  {
    id: 'promises-hosts-failure-after-many-reasons',
    file: 'packages/runtime/src/host/health.ts',
    find: 'if (failed) return',
    replace: "if (failed && reasons.some(({ code }) => code === 'REPLICA_FAILED')) return",
    breaks:
      'A host with a failed replica is only `degraded` if a hundred other reasons come first.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'fails the health of its host after any number of other reasons',
      },
    ],
  },
  {
    id: 'promises-hosts-yield-to-full-disk',
    file: 'packages/runtime/src/replica/leaving.ts',
    find: 'await this.#transferLeadership(true, until, signal)',
    replace: 'await this.#transferLeadership(false, until, signal)',
    breaks:
      'A leader whose disk is nearly full transfers leadership to members that have no space either.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/room.test.ts',
        name: 'disk that is nearly full keeps leading where no member has more room',
      },
    ],
  },
  {
    id: 'promises-hosts-partial-snapshot-discarded',
    file: 'packages/runtime/src/snapshot/snapshot-exchange.ts',
    find: 'await writer.close({ keep })',
    replace: 'await writer.close({ keep: keep && !signal.aborted })',
    breaks: 'The transfer of a snapshot begins again after a restart instead of resuming.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'the transfer of a snapshot resumes after a restart of its receiver',
      },
    ],
  },
  {
    id: 'promises-hosts-new-group-after-repair-waits',
    file: 'packages/runtime/src/host/guards.ts',
    find: '!members || isNew',
    replace: '!members',
    breaks:
      'On a repaired storage `members` are ignored despite `isNew`, so that a new group may never have a quorum.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'on a repaired storage, a group that is not there',
      },
    ],
  },
  {
    id: 'promises-hosts-aborted-proposal-applied',
    file: 'packages/runtime/src/replica/proposals.ts',
    find: 'filter(({ proposal }) => this.#pending.get(proposal.id))',
    replace: 'filter(({ proposal }) => proposal.signal?.aborted !== true)',
    breaks:
      'A proposal that was rejected with `PROPOSAL_DROPPED` while it waited for its batch is applied later.',
    killedBy: [
      {
        file: 'packages/runtime/test/replica/promises.test.ts',
        name: 'that ends with PROPOSAL_DROPPED before its batch is never applied',
      },
    ],
  },
  {
    id: 'promises-hosts-newer-format-opened',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'found.name === expected.name && found.format <= expected.format',
    replace: 'found.name === expected.name',
    breaks: 'A group that a later format of its algorithm has written is opened.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/log/conformance.test.ts',
        name: 'in /data data of another algorithm, or of a newer format, is refused',
      },
    ],
  },
  {
    id: 'promises-hosts-lost-log-starts-empty',
    file: 'packages/storage-fs/src/recovery/recovery.ts',
    find: 'if (!used && seq === 0) return',
    replace: 'if (!used || seq === 0) return',
    breaks: 'A directory without snapshots that has lost its log starts empty, without its votes.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/recovery/damage.test.ts',
        name: 'to open when a segment, the meta file or the whole log is gone',
      },
    ],
  },
  {
    id: 'promises-hosts-segments-scrubbed-once',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'this.#snapshots = undefined\n    this.#lastSegment = 0',
    replace: 'this.#snapshots = undefined',
    breaks: 'Each segment is read again only once, so that later damage is not found.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub.test.ts',
        name: 'at the configured rate',
      },
    ],
  },
  {
    id: 'promises-hosts-dropped-group-keeps-snapshots',
    file: 'packages/storage-fs/src/fs-storage.ts',
    find: 'this.#tryRemove(() => removeSnapshots(this.#platform.fs, this.directory, image.number))',
    replace:
      'this.#tryRemove(() => pruneSnapshots(this.#platform.fs, this.directory, image.number, [image.snapshot?.id], undefined))',
    breaks: 'The newest snapshot of a dropped group takes its space until the next start.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/snapshots/snapshot-files.test.ts',
        name: 'damaged snapshot of a group at most, and none of a group that is gone',
      },
    ],
  },
  {
    id: 'promises-hosts-damage-at-read-not-reported',
    file: 'packages/storage-fs/src/log/entry-reader.ts',
    find: 'table.markFaulty(index)\n      break',
    replace: 'break',
    breaks: 'An entry that a read finds damaged is not in `faults`.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub.test.ts',
        name: 'scrubber notices damage of the payload of an entry, and logs it once',
      },
    ],
  },
  {
    id: 'promises-hosts-previous-snapshot-not-scrubbed',
    file: 'packages/storage-fs/src/scrub/scrubber.ts',
    find: 'if (image.previous !== undefined) yield { image, meta: image.previous }',
    replace:
      'if (image.previous !== undefined && image.snapshotLost) yield { image, meta: image.previous }',
    breaks: 'Damage to the older snapshot of a group is not found until it is needed.',
    killedBy: [
      {
        file: 'packages/storage-fs/test/scrub/scrub-snapshots.test.ts',
        name: 'drops a damaged fallback',
      },
    ],
  },
  {
    id: 'promises-hosts-other-cluster-by-dns-name',
    file: 'packages/transport-ws/src/tls.ts',
    find: 'if (uris.length > 0) return uris.includes(`URI:quorate://${cluster}/${host}`)',
    replace: 'if (uris.includes(`URI:quorate://${cluster}/${host}`)) return true',
    breaks: 'A certificate with the URI of another cluster or host is accepted by its DNS name.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/certificate-names.test.ts',
        name: 'URI:quorate://c/z, DNS:b',
      },
    ],
  },
  {
    id: 'promises-hosts-reload-not-for-dialing',
    file: 'packages/transport-ws/src/transport.ts',
    find: 'this.#tls = copy\n    }',
    replace: '}',
    breaks: 'After `reload` a host still dials with its previous certificate and authorities.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/certificate-names.test.ts',
        name: 'most recently reloaded certificate',
      },
    ],
  },
  {
    id: 'promises-hosts-address-count-leaks',
    file: 'packages/transport-ws/src/listening.ts',
    find: 'counted.slot?.close()',
    replace: '',
    breaks: 'Closed connections count for `connectionsPerAddressMax` permanently.',
    killedBy: [
      {
        file: 'packages/transport-ws/test/connection-limits.test.ts',
        name: 'connectionsPerAddressMax admits one new connection',
      },
    ],
  },
  {
    id: 'promises-hosts-origin-by-prefix',
    file: 'packages/transport-ws/src/listening.ts',
    find: 'if (!gate.origins.includes(origin))',
    replace: 'if (!gate.origins.some((allowed) => origin.startsWith(allowed)))',
    breaks: 'A page can connect if its origin only begins with an allowed one.',
    killedBy: [
      { file: 'packages/transport-ws/test/strangers.test.ts', name: 'origin with another port' },
    ],
  },
  {
    id: 'promises-hosts-drain-waits-for-silent-voter',
    file: 'packages/runtime/src/replica/successor.ts',
    find: "if (best('yes') === undefined) await all",
    replace: 'await all',
    breaks: 'One silent voter keeps a closing leader from transferring leadership.',
    killedBy: [
      { file: 'packages/runtime/test/replica/room.test.ts', name: 'another voter is silent' },
    ],
  },
]
