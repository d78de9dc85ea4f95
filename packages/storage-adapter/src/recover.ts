// The start of a storage: checks its owner, verifies every record, deletes unused snapshots, and counts the start.
import type { GroupId, StorageContext } from '@quorate/core'
import { QuorateError } from '@quorate/core'
import { randomSeed } from '@quorate/core/internal'
import type { LogBackend, SnapshotStore } from './backend.ts'
import { transact } from './committer.ts'
import { corrupt } from './errors.ts'
import type { HostState } from './records.ts'
import { HOST_KEY, decodeState, encodeState, groupCodec, hostCodec } from './records.ts'
import { StoredLog } from './stored-log.ts'

/** The contents of a storage. */
export interface Recovered {
  readonly host: HostState
  readonly stored: Map<GroupId, StoredLog>
}

/** Reads an open backend. Changes nothing unless all checks pass. */
export async function recover(
  backend: LogBackend,
  snapshots: SnapshotStore,
  context: StorageContext,
): Promise<Recovered> {
  const states = new Map(await backend.readStates())
  const host = nextHostState(states.get(HOST_KEY), context)
  states.delete(HOST_KEY)
  if (states.size !== host.groups)
    throw corrupt(`the storage has the states of ${states.size} groups instead of ${host.groups}`)
  const stored = new Map<GroupId, StoredLog>()
  for (const [id, record] of states) {
    const log = new StoredLog(id, decodeState(groupCodec, id, record))
    await log.scan(backend)
    stored.set(id, log)
  }
  const unused = unusedSnapshots(await snapshots.open(), { host, stored })
  // After a killed process, the states that were read may not be durable before this commit.
  await transact(backend, async () =>
    backend.writeState(HOST_KEY, encodeState(hostCodec, HOST_KEY, host)),
  )
  for (const name of unused) await snapshots.remove(name)
  return { host, stored }
}

function nextHostState(
  record: Uint8Array | undefined,
  { cluster, host }: StorageContext,
): HostState {
  if (record === undefined) {
    const words = Array.from({ length: 4 }, () => randomSeed().toString(16).padStart(8, '0'))
    return { cluster, host, store: words.join(''), epoch: 1, groups: 0 }
  }
  const found = decodeState(hostCodec, HOST_KEY, record)
  if (found.cluster === cluster && found.host === host) return { ...found, epoch: found.epoch + 1 }
  throw new QuorateError(
    'CLUSTER_MISMATCH',
    `the storage belongs to host "${found.host}" of cluster "${found.cluster}", not to "${host}" of "${cluster}": give each host its own database`,
    {
      details: { expected: { cluster, host }, found: { cluster: found.cluster, host: found.host } },
    },
  )
}

function unusedSnapshots(names: readonly string[], { host, stored }: Recovered): Set<string> {
  const foreign = names.find((name) => !name.startsWith(`${host.store}-`))
  if (foreign !== undefined)
    throw corrupt(
      `snapshot ${foreign} belongs to another database: two hosts share a snapshot store, or the database was lost`,
    )
  const unused = new Set(names)
  for (const { id, state } of stored.values()) {
    if (state.snapshot !== undefined && !unused.delete(state.snapshot.name))
      throw corrupt(`snapshot ${state.snapshot.name} of group "${id}" is missing`)
  }
  return unused
}
