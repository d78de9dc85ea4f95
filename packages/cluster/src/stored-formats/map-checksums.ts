// Releases up to 0.8.0 masked the checksum in a snapshot of the shard map, so that their predecessors refused it. The test
// `upgrade/stored-changes` opens such snapshots.

/** The masks of maps with users, sets, zones, a changed algorithm and a reshard. */
export const CHECKSUM_MASKS: readonly number[] = [
  0xffff_ffff, 0x5e75_5e75, 0x20e5_20e5, 0xc025_c025, 0x2e5a_2e5a,
]
