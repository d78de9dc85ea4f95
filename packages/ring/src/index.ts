// The public exports. Each algorithm is a separate module, so that a bundler includes only those
// that are used.
/**
 * Consistent hashing, shard tables and other partitioners, with provably minimal move plans.
 *
 * @packageDocumentation
 */
export { allocatedTokens } from './ring/allocated-tokens.ts'
export type { AllocatedTokensOptions } from './ring/allocated-tokens.ts'
export type { PlacementOptions } from './algorithms/base-placement.ts'
export { boundedLoads, boundedLoadsFrom } from './algorithms/bounded-loads.ts'
export type {
  BoundedLoads,
  BoundedLoadsJson,
  BoundedLoadsOptions,
} from './algorithms/bounded-loads.ts'
export { crc16 } from './hashes/crc16.ts'
export { diff } from './diff.ts'
export { fnv1a } from './hashes/fnv1a.ts'
export type { KeyHash } from './hashes/hash.ts'
export { hashRing, hashRingFrom } from './ring/hash-ring.ts'
export type { Arc, HashRing, HashRingJson, HashRingOptions } from './ring/hash-ring.ts'
export { jump, jumpBucket, jumpFrom } from './algorithms/jump.ts'
export type { Jump, JumpJson } from './algorithms/jump.ts'
export { hashTag } from './key.ts'
export { diffKeys } from './key-diff.ts'
export type { KeyDiff, KeyFlow } from './key-diff.ts'
export { ketama, ketamaFrom } from './algorithms/ketama.ts'
export type { Ketama, KetamaJson, KetamaPoint } from './algorithms/ketama.ts'
export { loadTracker } from './algorithms/load-tracker.ts'
export type { LoadLease, LoadTracker, LoadTrackerOptions } from './algorithms/load-tracker.ts'
export { maglev, maglevFrom } from './algorithms/maglev.ts'
export type { Maglev, MaglevJson, MaglevOptions } from './algorithms/maglev.ts'
export { md5Ketama } from './hashes/md5.ts'
export { memento, mementoFrom } from './algorithms/memento.ts'
export type { Memento, MementoJson } from './algorithms/memento.ts'
export type { Member, MemberOptions, MembershipChange } from './members.ts'
export type {
  BatchLimit,
  LeaderMove,
  Move,
  MoveCertificate,
  MovePlan,
  OwnerChanges,
} from './table/move-plan.ts'
export { multiProbe, multiProbeFrom } from './algorithms/multi-probe.ts'
export type { MultiProbe, MultiProbeJson, MultiProbeOptions } from './algorithms/multi-probe.ts'
export { murmur3 } from './hashes/murmur3.ts'
export { ringSvg } from './ring/picture.ts'
export type { RingMark, RingSvgOptions } from './ring/picture.ts'
export type {
  BalanceStats,
  Candidate,
  Explanation,
  Placement,
  PlacementJson,
  PlacementSupport,
} from './placement.ts'
export { rangeTable, rangeTableFrom } from './table/range-table.ts'
export type {
  KeyRange,
  RangeTable,
  RangeTableJson,
  RangeTableOptions,
} from './table/range-table.ts'
export {
  REDIS_SLOTS,
  redisSlot,
  redisSlotHash,
  redisSlots,
  redisSlotsFrom,
} from './table/redis-slots.ts'
export type { RedisSlotsOptions } from './table/redis-slots.ts'
export { rendezvous, rendezvousFrom } from './algorithms/rendezvous.ts'
export type { Rendezvous, RendezvousJson } from './algorithms/rendezvous.ts'
export { decodeRing, encodeRing } from './ring/ring-codec.ts'
export type { ArcMove, RingDiff, ShareCertificate } from './ring/ring-diff.ts'
export type { ZoneViolation } from './table/shard-report.ts'
export { shardTable, shardTableFrom } from './table/shard-table.ts'
export type {
  HeldShards,
  ShardTable,
  ShardTableJson,
  ShardTableOptions,
} from './table/shard-table.ts'
export { decodeTable, encodeTable } from './table/table-codec.ts'
export { randomTokens } from './ring/tokens.ts'
export type { TokenAllocator, TokenRequest } from './ring/tokens.ts'
export { xxh32 } from './hashes/xxh32.ts'
export { xxh64, xxh64Digest } from './hashes/xxh64.ts'
export type { ZoneRule } from './zones.ts'
