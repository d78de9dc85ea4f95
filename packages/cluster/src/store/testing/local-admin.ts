// Implements `storeAdmin` for `testStore`. Requests about timers and records run through the same
// code as on a host, but reach the in-memory shards directly.
import { defaultLimits } from '@quorate/core'
import type { Clock, ShardId } from '@quorate/core'
import { linesOf, messageOf } from '@quorate/runtime/internal'
import { toJson } from '../../protocol/sections.ts'
import type { AdminLink } from '../admin-link.ts'
import { protocolOf } from '../form-protocol.ts'
import { answerRecords } from '../records/shard-records.ts'
import { inJson, storeRecords } from '../records/store-records.ts'
import type { AdminAccess } from '../store-access.ts'
import { TAGS } from '../tags.ts'
import { cancelShardTimer, listShardTimers } from '../timers/shard-timers.ts'
import { StoreTimers } from '../timers/store-timers.ts'
import type { LocalStore } from './local-store.ts'

export function localAdmin(store: LocalStore, clock: Clock): AdminLink {
  const access: AdminAccess = {
    cluster: { host: { clock, limits: defaultLimits } },
    get spec() {
      return store.spec
    },
    routes: { clock, layouts: () => undefined, async relearn() {} },
    exists: async () => true,
    send: (shard, request) => answer(store, shard, request),
    async checkSizes() {},
  }
  return {
    hasRecords: protocolOf(store.spec).hasRecords,
    timers: new StoreTimers(access),
    records: inJson(storeRecords(access)),
    clock,
    get shards() {
      return store.spec.partitioner.shards
    },
    layouts: access.routes.layouts,
    locate: (key) => store.spec.partitioner.shardOf(key),
  }
}

async function answer(store: LocalStore, shard: ShardId, request: Uint8Array): Promise<Uint8Array> {
  const [tag, body] = [request[0], request.subarray(1)]
  // A test store creates each shard on first use. Do not create a shard just to list its timers.
  // Otherwise the test store's `upgrade` method would later migrate a shard that the test has never
  // used.
  if (tag === TAGS.listTimers && !store.shards.has(shard)) return toJson({ rows: [] })
  const local = store.programOf(shard)
  const submit = async (lines: readonly string[]): Promise<string[]> =>
    lines.map((line) => local.run(line))
  const program = {
    machine: local.machine,
    submit,
    writeRecords: async (write: object) => messageOf(await submit([JSON.stringify(write)])),
  }
  const replica = { async readBarrier() {} }
  if (tag === TAGS.listTimers) return listShardTimers(replica, program, body, {})
  if (tag === TAGS.cancelTimer) return cancelShardTimer(program, body, {})
  if (tag === TAGS.commands) return messageOf(await submit(linesOf(body)))
  const keys = store.keysOf(local)
  return answerRecords({ replica, program, keys, whileServing: (read) => read }, body, {})
}
