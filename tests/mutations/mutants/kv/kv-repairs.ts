// What a host of a store believes once a repair or damage has taken the records that it keeps about itself.
import type { Mutant } from '../../src/mutant.ts'

const records = (name: string) => [
  { file: 'packages/kv/test/placement/bootstrap/lost-records.test.ts', name },
]
const pairing = (name: string) => [{ file: 'packages/kv/test/disk/pairing.test.ts', name }]

export const mutants: readonly Mutant[] = [
  {
    id: 'kv-repairs-dropped-shard-founded',
    file: 'packages/cluster/src/reconcile/loss.ts',
    find: '    if (this.#mayBeDropped(shard, map)) return true\n',
    replace: '    if (this.#mayBeDropped(shard, map) && shard < 0) return true\n',
    breaks: 'A host has no vote in a range that a repair has dropped with the record of it.',
    killedBy: records('split off, with rejoin false'),
  },
  {
    id: 'kv-repairs-first-map-trusted',
    file: 'packages/cluster/src/compose/managed.ts',
    find: 'founds && !isRepaired &&',
    replace: 'founds &&',
    breaks: 'A host whose map a repair has dropped founds no shard by the map of its options.',
    killedBy: records('has moved away'),
  },
  {
    id: 'kv-repairs-served-without-users',
    file: 'packages/cluster/src/compose/managed.ts',
    find: 'state?.lastIndex === 0 || isShared',
    replace: 'isShared',
    breaks: 'A host whose repair has dropped the users shows no key to an anonymous client.',
    killedBy: [{ file: 'packages/kv/test/access/empty-host.test.ts', name: 'dropped the users' }],
  },
  {
    id: 'kv-repairs-map-founded-alone',
    file: 'packages/cluster/src/identity/decide.ts',
    find: 'mayLackMap && !rejoin &&',
    replace: 'false &&',
    breaks: 'A store that began on one host gets no second map after a repair there.',
    killedBy: records('until it rejoins'),
  },
  {
    id: 'kv-repairs-only-host-waits-for-map',
    file: 'packages/cluster/src/identity/decide.ts',
    find: 'mayLackMap && !rejoin &&',
    replace: 'mayLackMap && !rejoin && own.record.heldShards === undefined &&',
    breaks: 'The only host of a store does not wait without an error for a map that it has lost.',
    killedBy: records('names the remedy'),
  },
  {
    id: 'kv-repairs-damaged-record-stops-start',
    file: 'packages/cluster/src/compat/host-mark.ts',
    find: "isQuorateError(error, 'TIMEOUT')",
    replace: "isQuorateError(error, 'ABORTED')",
    breaks: 'A damaged entry that only names other hosts does not keep a host from starting.',
    killedBy: records('cannot be read'),
  },
  {
    id: 'kv-repairs-own-database-refused',
    file: 'packages/cluster/src/hosts/paired-database.ts',
    find: 'mark.names(token) || !mark.hasToken',
    replace: 'mark.names(token)',
    breaks: 'A repaired log keeps its database, which may be the only copy of the keys.',
    killedBy: pairing('keeps its database'),
  },
  {
    id: 'kv-repairs-any-database-accepted',
    file: 'packages/cluster/src/hosts/paired-database.ts',
    find: 'isRepaired && (mark.names(token) || !mark.hasToken)',
    replace: 'isRepaired',
    breaks: 'A repaired log that still names its database is not applied to that of another store.',
    killedBy: pairing('refuses that of another store'),
  },
]
