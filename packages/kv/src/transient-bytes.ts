// Memory for requests and responses, which are dropped when their call ends. Never store such bytes in a shard.
import { BytePool } from '@quorate/core/internal'

/** Shared by all stores and clients of a process. */
export const transientBytes: BytePool = new BytePool()
