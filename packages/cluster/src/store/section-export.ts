// Runs the steps of a backup's cut on all shards of a store, and exports the captured states into the store's section.
//
// The section has one snapshot for each shard that served at the cut, so a backup never waits for a reshard to finish.
import { QuorateError, decodeUtf8, isQuorateError } from '@quorate/core'
import type { CallOptions, ShardId } from '@quorate/core'
import { isMovedError } from '@quorate/runtime/internal'
import type { ShardCallOptions } from '../api/sets.ts'
import { Cut, forAll } from '../backup/cut.ts'
import { transformed } from '../backup/records.ts'
import { bodyOf, readStream } from '../backup/remote-section.ts'
import { SectionCut } from '../backup/section-cut.ts'
import type { CutSection } from '../backup/section-cut.ts'
import type { SectionSummary } from '../backup/section.ts'
import { encodeWithData } from '../protocol/admin.ts'
import { isInLayout } from '../protocol/reshard.ts'
import { fromJson, toJson } from '../protocol/sections.ts'
import type {
  Captured,
  CapturedShard,
  CutOutcome,
  CutStep,
  SectionRequest,
} from '../protocol/sections.ts'
import { protocolOf } from './form-protocol.ts'
import { followingMoves } from './reshard/routes.ts'
import { RECORDS } from './section-import.ts'
import { PER_KEY_FORMAT, WITH_CALLERS, layoutOf } from './section-manifest.ts'
import type { ShardBackupRequest, ShardDescription } from './shard-backup.ts'
import type { CaptureRequest } from './shard-capture.ts'
import type { StoreAccess } from './store-access.ts'
import { TAGS, tagged } from './tags.ts'

/** The `hashing` of a mix of old and new shards. No partitioner has it, so a restore assigns each key anew. */
const MIXED_SHARDS = -1
const REPLICA_LOST = new Set(['NOT_LEADER', 'NO_QUORUM', 'TIMEOUT'])

type Sender = Pick<StoreAccess, 'send'>

export function sendBackupRequest(
  { send }: Sender,
  shard: ShardId,
  request: ShardBackupRequest,
  options: ShardCallOptions,
): Promise<Uint8Array> {
  return send(shard, tagged(TAGS.backup, encodeWithData(request)), options)
}

export async function describeShard(
  store: Sender,
  shard: ShardId,
  options: CallOptions,
): Promise<ShardDescription> {
  return fromJson(
    await sendBackupRequest(store, shard, { op: 'describe' }, options),
  ) as ShardDescription
}

/** Runs a step of a cut on all shards of the store. */
export async function cutStore(
  store: StoreAccess,
  step: CutStep,
  options: CallOptions,
): Promise<CutOutcome> {
  try {
    if (step.type === 'prepare') return await awaitLeaders(store, options)
    if (step.type === 'capture') return await capture(store, step, options)
    if (step.type === 'verify') return await verify(store, step, options)
    tell(store, step.captured.shards, step.type)
    return {}
  } catch (error) {
    if (isMovedError(error)) return { lost: 'moved' }
    throw error
  }
}

function servingShards(store: StoreAccess): readonly ShardId[] {
  const { serving } = store.routes.layouts() ?? {}
  return serving ?? Array.from({ length: store.spec.partitioner.shards }, (_, shard) => shard)
}

async function awaitLeaders(store: StoreAccess, options: CallOptions): Promise<CutOutcome> {
  await store.cluster.refresh(options)
  if (!(await store.exists(options))) return {}
  let isLoose = false
  await followingMoves(store.routes, options, (_, left) =>
    forAll(servingShards(store), async (shard) => {
      if ((await askLeader(store, shard, { op: 'verify', cut: 0 }, left)) === undefined)
        isLoose = true
    }),
  )
  return { isLoose }
}

async function capture(
  store: StoreAccess,
  { cut, pauseMs }: CutStep & { readonly type: 'capture' },
  options: CallOptions,
): Promise<CutOutcome> {
  const serving = (await store.exists(options)) ? servingShards(store) : []
  const layouts = store.routes.layouts()
  const isMixed = layouts && serving.some((shard) => !isInLayout(layouts.complete, shard))
  const hashing = isMixed === true ? MIXED_SHARDS : layoutOf(store).hashing
  const shards: CapturedShard[] = []
  try {
    await forAll([...serving.entries()], async ([at, shard]) => {
      const held =
        (await askLeader<CapturedShard>(store, shard, { op: 'capture', cut, pauseMs }, options)) ??
        (await captureWithoutPause(store, shard, options))
      shards[at] = { ...held, shard }
    })
    const isLoose = shards.some(({ revision }) => revision === undefined)
    return { captured: { hashing, shards }, isLoose }
  } catch (error) {
    tell(store, Object.values(shards), 'release')
    throw error
  }
}

/** A leader of release 0.8.0 cannot pause. It captures when the first page is read, and sends that page again on request. */
async function captureWithoutPause(
  store: StoreAccess,
  shard: ShardId,
  options: CallOptions,
): Promise<CapturedShard> {
  const { host } = await describeShard(store, shard, options)
  const send = async (request: SectionRequest): Promise<Uint8Array> =>
    bodyOf(`shard ${shard}`, await sendBackupRequest(store, shard, request, { ...options, host }))
  const pageBytes = Math.floor(store.cluster.host.limits.commandBytesMax / 2)
  const open = { section: 'shard', mode: 'export', overwrite: false, pageBytes } as const
  const stream = decodeUtf8(await send({ op: 'section-open', ...open, timeoutMs: 60_000 }))
  // The response has no body while the page is pending.
  while ((await send({ op: 'section-step', stream, step: 0 })).length === 0);
  // This call follows the capture, so that it notices a seal or a migration that came just before.
  return { ...(await describeShard(store, shard, options)), shard, host, stream }
}

async function verify(
  store: StoreAccess,
  { cut, captured: { shards } }: CutStep & { readonly type: 'verify' },
  options: CallOptions,
): Promise<CutOutcome> {
  let isWritten = shards.length === 0 && (await store.exists(options))
  await forAll(shards, async ({ shard, revision }) => {
    if (revision === undefined) return
    if ((await askLeader(store, shard, { op: 'verify', cut }, options)) !== revision)
      isWritten = true
  })
  return isWritten ? { lost: 'written' } : {}
}

/** Keeps or releases captures, without waiting for their hosts. */
function tell(store: Sender, shards: readonly CapturedShard[], what: 'keep' | 'release'): void {
  for (const held of shards) {
    // A repetition of the latest step renews a stream. A new stream is at step -1.
    const [{ stream }, step] = [held, held.revision === undefined ? 0 : -1]
    const request: SectionRequest =
      what === 'keep' ? { op: 'section-step', stream, step } : { op: 'section-close', stream }
    askHolder(store, held, request, {}).catch(() => {})
  }
}

function ask(
  { send }: Sender,
  shard: ShardId,
  request: CaptureRequest,
  options: ShardCallOptions,
): Promise<Uint8Array> {
  return send(shard, tagged(TAGS.capture, encodeWithData(request)), options)
}

/** Resolves with `undefined` if the leader runs release 0.8.0. */
async function askLeader<T>(
  store: Sender,
  shard: ShardId,
  request: CaptureRequest,
  options: CallOptions,
): Promise<T | undefined> {
  try {
    return fromJson(await ask(store, shard, request, options)) as T
  } catch (error) {
    if (isQuorateError(error, 'NOT_SUPPORTED')) return undefined
    throw error
  }
}

/** Only one host has a capture, even if another host leads the shard by now. */
function askHolder(
  store: Sender,
  { shard, host, revision }: CapturedShard,
  request: SectionRequest,
  options: CallOptions,
): Promise<Uint8Array> {
  const send = revision === undefined ? sendBackupRequest : ask
  return send(store, shard, request, { ...options, host })
}

/** Yields the records of the store's section from a cut of this store alone. */
export async function* exportAlone(
  section: CutSection,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  const part = new SectionCut(section, options)
  const cut = new Cut([part], options.signal)
  try {
    await cut.take()
    return yield* part.export(cut)
  } finally {
    cut.release()
  }
}

/**
 * Yields the records of the store's section, one shard after another.
 *
 * @throws QuorateError `UNAVAILABLE` if a capture is lost
 */
export async function* exportCaptured(
  store: StoreAccess,
  { shards, hashing }: Captured,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  const { hasRecords } = protocolOf(store.spec)
  const counts = { ...(hasRecords && { records: 0 }), shards: shards.length, bytes: 0 }
  const sizes = shards.map(({ bytes = 0 }) => bytes)
  const manifest = { version: 1, storeVersion: 1, shards: shards.length, sizes, hashing }
  if (hasRecords && shards.length > 0) {
    manifest.version = PER_KEY_FORMAT
    yield tagged(RECORDS.layout, toJson({ shards: shards.length, hashing }))
  }
  for (const held of shards) {
    yield tagged(RECORDS.begin)
    const summary = yield* transformed(snapshotOf(store, held, options), async function* (chunks) {
      for await (const chunk of chunks) {
        counts.bytes += chunk.length
        yield tagged(RECORDS.data, chunk)
      }
    })
    yield tagged(RECORDS.end)
    if (counts.records !== undefined) counts.records += summary.counts['records'] ?? 0
    if (held.version === undefined) continue
    manifest.version = Math.max(manifest.version, 2)
    manifest.storeVersion = Math.max(manifest.storeVersion, held.version)
  }
  if (shards.some(({ hasCallers }) => hasCallers === true)) manifest.version += WITH_CALLERS
  return { counts, manifest }
}

async function* snapshotOf(
  store: StoreAccess,
  held: CapturedShard,
  options: CallOptions,
): AsyncGenerator<Uint8Array, SectionSummary> {
  const send = (request: SectionRequest, call: CallOptions): Promise<Uint8Array> =>
    askHolder(store, held, request, call)
  try {
    return yield* readStream(`shard ${held.shard}`, send, held.stream, options)
  } catch (cause) {
    if (!isMovedError(cause) && !(isQuorateError(cause) && REPLICA_LOST.has(cause.code)))
      throw cause
    const message = `host ${held.host} no longer holds the capture of shard ${held.shard}: retry when the cluster is stable`
    throw new QuorateError('UNAVAILABLE', message, { cause })
  }
}
