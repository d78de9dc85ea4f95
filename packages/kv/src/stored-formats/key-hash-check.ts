// Detects a changed key hash from the stored keys, for data of release 0.1.0, which has no checksum of the hash.
// `tests/integration/test/upgrade` opens such data.
import type { Partitioner } from '@quorate/core'
import { rawKey, rawKeyBytes } from '../key.ts'
import type { ReplicaMachine } from '../machine/shard-machine.ts'

const SAMPLE_KEYS = 256
/** A wrong hash misplaces at least half of the keys. A few keys misplaced earlier must not fail the check. */
const MISPLACED_SHARE_MAX = 0.25

/** Samples the keys of a replica now, and again until it has applied its stored log, which ends at `lastIndex`. */
export async function checkKeyHash(
  machine: ReplicaMachine,
  lastIndex: number,
  partitioner: Pick<Partitioner, 'shards' | 'shardOf'>,
  refuse: (reason: string) => void,
): Promise<void> {
  async function check(): Promise<void> {
    const shards = (await firstKeys(machine)).map((key) => partitioner.shardOf(key))
    const misplaced = shards.filter((shard) => shard !== machine.shard)
    if (misplaced.length <= shards.length * MISPLACED_SHARE_MAX) return
    refuse(
      `its partitioner with ${partitioner.shards} shards maps ${misplaced.length} of ${shards.length} sampled keys of shard ${machine.shard} to other shards, ` +
        `such as shard ${misplaced[0]}: start it with the key hash and shards that the store was created with`,
    )
  }
  const stop = machine.onApplied(() => {
    if (machine.revision - machine.info().ownership.offset >= lastIndex) stop()
    // The replica reports a failed database.
    check().catch(() => {})
  })
  await check().catch(() => {})
}

async function firstKeys(machine: ReplicaMachine): Promise<readonly Uint8Array[]> {
  const keys: Uint8Array[] = []
  const { entries } = machine.capture()
  try {
    const first = rawKey(new Uint8Array(0))
    await entries.scan(first, undefined, (key) => keys.push(rawKeyBytes(key)) < SAMPLE_KEYS)
    return keys
  } finally {
    entries.release()
  }
}
