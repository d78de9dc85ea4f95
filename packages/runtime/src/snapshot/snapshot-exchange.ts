// Transfers snapshots: the receiver fetches them, chunk by chunk, from any host that has them. So
// it controls the rate, and a transfer resumes after a lost connection, a restart or a change of
// leader.
import type {
  Clock,
  GroupId,
  HostStorage,
  Limits,
  Logger,
  LogStorage,
  Membership,
  NodeId,
  Random,
  SnapshotFetch,
  SnapshotMeta,
  SnapshotWriter,
  Timer,
} from '@quorate/core'
import { ByteReader, ByteWriter, isQuorateError, QuorateError } from '@quorate/core'
import { backoffMs, sleep } from '@quorate/core/internal'
import type { InWindow } from './chunk-windows.ts'
import { isCheckpoint } from './checkpoint.ts'
import type { LeaderlessContext } from './leaderless.ts'
import { isLeaderless } from './leaderless.ts'
import type { SnapshotProgress } from './snapshot-progress.ts'
import { offeredBytes, receiveStream, STREAM_SERVICE } from './state-stream.ts'
import type { Meters } from '../metrics/metrics.ts'
import { ignore } from '../time/waiting.ts'

/** The service with which hosts fetch chunks. */
export const SNAPSHOT_SERVICE = 'quorate-snapshots'

/** The least time for a chunk. */
const CHUNK_TIMEOUT_MS = 5_000
/** A large chunk gets the time that it takes at 128 kbit/s: about half of the slowest supported line. */
const SLOW_BYTES_PER_MS = 16
/** The pause before a transfer that a full disk has ended is tried again. */
const FULL_RETRY_MS = 5_000
/** After this long without room for a further chunk, it counts as failed: a newer snapshot may be small enough. */
const FULL_WAIT_MS = 300_000
/** More than a frame adds to the result of a call. */
const RESULT_OVERHEAD_BYTES = 64
const ROUNDS_MAX = 8
const READERS_MAX = 16
/**
 * A reader without requests for one to two of these is closed: it keeps a file open, even a deleted
 * one.
 */
const SWEEP_MS = 15_000

/** How long a chunk of this size may take. */
export function chunkTimeoutMs(bytes: number): number {
  return Math.max(CHUNK_TIMEOUT_MS, Math.ceil(bytes / SLOW_BYTES_PER_MS))
}

/** A request for a part of a snapshot or of a stream. */
export interface ChunkRequest {
  readonly group: GroupId
  readonly id: string
  readonly offset: number
  readonly bytes: number
}

function encodeRequest(request: ChunkRequest): Uint8Array {
  const writer = new ByteWriter(64)
  writer.text(request.group)
  writer.text(request.id)
  writer.varint(request.offset)
  writer.varint(request.bytes)
  return writer.finish()
}

/** Reads a request, and refuses a chunk that is too large. */
export function decodeChunkRequest(bytes: Uint8Array, limits: Limits): ChunkRequest {
  const reader = new ByteReader(bytes)
  const request = {
    group: reader.text(),
    id: reader.text(),
    offset: reader.varint(),
    bytes: reader.varint(),
  }
  reader.end()
  if (request.bytes > limits.snapshotChunkBytes * 4) {
    throw new QuorateError('LIMIT_EXCEEDED', `a chunk of ${request.bytes} bytes was asked for`)
  }
  return request
}

interface OpenReader {
  readonly iterator: AsyncIterator<Uint8Array>
  offset: number
  rest: Uint8Array
  idle: boolean
}

/** Gives chunks of stored snapshots to other hosts. */
export interface SnapshotServer {
  /** Answers one request. */
  answer(from: NodeId, request: Uint8Array): Promise<Uint8Array>
  /** Ends all readers. */
  close(): Promise<void>
}

/**
 * Makes the server of a host; `logOf` finds the log that answers a request, and `onUnreadable` gets one that it cannot.
 * `onRead` is called before each read, and its result after it.
 */
export function createSnapshotServer(
  clock: Clock,
  limits: Limits,
  logOf: (from: NodeId, request: ChunkRequest) => LogStorage | undefined,
  onUnreadable: (request: ChunkRequest) => void = ignore,
  onRead?: (group: GroupId) => (() => void) | undefined,
): SnapshotServer {
  // Chunks are requested in order: an open reader for each transfer saves a seek for each chunk.
  const readers = new Map<string, OpenReader>()
  let sweeper: Timer | undefined
  let closed = false

  const forget = async (key: string): Promise<void> => {
    const reader = readers.get(key)
    readers.delete(key)
    await reader?.iterator.return?.()
  }
  const sweep = (): void => {
    sweeper = undefined
    for (const [key, reader] of readers) {
      if (reader.idle) forget(key).catch(ignore)
      reader.idle = true
    }
    if (readers.size > 0) sweeper = clock.setTimer(SWEEP_MS, sweep)
  }
  const fill = async (reader: OpenReader, bytes: number): Promise<Uint8Array> => {
    const writer = new ByteWriter(bytes)
    while (writer.length < bytes) {
      if (reader.rest.length === 0) {
        const next = await reader.iterator.next()
        if (next.done === true) break
        reader.rest = next.value
      }
      const part = reader.rest.subarray(0, bytes - writer.length)
      reader.rest = reader.rest.subarray(part.length)
      writer.raw(part)
    }
    return writer.view()
  }

  return {
    async answer(from, request) {
      const { group, id, offset, bytes } = decodeChunkRequest(request, limits)
      const log = logOf(from, { group, id, offset, bytes })
      if (log === undefined)
        throw new QuorateError('SNAPSHOT_UNAVAILABLE', `no replica of group "${group}" here`)
      const key = `${from}/${group}/${id}`
      let reader = readers.get(key)
      // Removed while in use: two concurrent requests must not share an iterator.
      readers.delete(key)
      if (reader !== undefined && reader.offset !== offset) {
        await reader.iterator.return?.()
        reader = undefined
      }
      reader ??= {
        iterator: log.readSnapshot(id, { offset })[Symbol.asyncIterator](),
        offset,
        rest: new Uint8Array(0),
        idle: false,
      }
      const ended = onRead?.(group)
      const chunk = await fill(reader, bytes).catch((error: unknown) => {
        ended?.()
        onUnreadable({ group, id, offset, bytes })
        throw error
      })
      ended?.()
      reader.offset += chunk.length
      if (chunk.length < bytes) await reader.iterator.return?.()
      else {
        if (readers.size >= READERS_MAX) await forget(readers.keys().next().value as string)
        await forget(key)
        reader.idle = false
        readers.set(key, reader)
        if (closed) await forget(key)
        else sweeper ??= clock.setTimer(SWEEP_MS, sweep)
      }
      return chunk
    },
    async close() {
      closed = true
      sweeper?.cancel()
      await Promise.all([...readers.keys()].map(forget))
    },
  }
}

/** What a fetcher needs. */
export interface SnapshotFetcherContext extends LeaderlessContext {
  readonly log: LogStorage
  /** The host's storage, for its free space. */
  readonly storage: Pick<HostStorage, 'spaceLow'>
  /** The disk space that is reserved for the transfer. */
  readonly space: { fetchingBytes: number }
  /** Reserves space to restore a snapshot and to fetch it from `offset` on, or throws `NO_SPACE`. */
  reserve(sizeBytes: number, offset: number): void
  /** Limits the requests for chunks of all groups. */
  readonly inWindow: InWindow
  readonly clock: Clock
  /** Jitter. */
  readonly random: Random
  /** Chunk size. */
  readonly limits: Limits
  /** Where failures go. */
  readonly logger: Logger
  /** Where sizes and durations are recorded. */
  readonly meters: Pick<Meters, 'snapshotBytesFetched' | 'snapshotSecondsFetched'>
  /** The members as this replica knows them. */
  membership(): Membership
  /** Prevents two concurrent writers of one group's snapshots. */
  exclusive<T>(job: () => Promise<T>): Promise<T>
  /** The snapshot is in storage. */
  onFetched(snapshot: SnapshotMeta): void
  /** The snapshot is in storage, but its request was replaced or stopped while it was synced. */
  onUnwanted(snapshot: SnapshotMeta): void
  /** It could not be had for now. */
  onFailed(snapshot: SnapshotMeta): void
}

/** Fetches the snapshots that one replica's core requests. */
export interface SnapshotFetcher {
  /** Present while a snapshot is being copied. */
  progress(): SnapshotProgress | undefined
  /** Replaces the current request. */
  want(fetch: SnapshotFetch): void
  /** Stops; what has been fetched stays for later. */
  close(): Promise<void>
}

interface OfferedStream {
  readonly donor: NodeId
  /** An estimate. */
  readonly sizeBytes: number
}

/** Makes the fetcher of one replica. */
export function createSnapshotFetcher(context: SnapshotFetcherContext): SnapshotFetcher {
  const { clock, group, limits, logger, random } = context
  let wish: SnapshotFetch | undefined
  let running:
    | { readonly abort: AbortController; readonly id: string; done: Promise<void> }
    | undefined

  const fitting = limits.frameBytesMax - RESULT_OVERHEAD_BYTES
  let progress: SnapshotProgress | undefined
  const begin = (sizeBytes: number, bytes: number): void => {
    context.reserve(sizeBytes, bytes)
    progress = { isLoading: false, bytes, sizeBytes }
  }
  const onWritten = (bytes: number): void => {
    progress &&= { ...progress, bytes: progress.bytes + bytes }
    context.meters.snapshotBytesFetched.add(bytes)
    context.space.fetchingBytes = Math.max(0, context.space.fetchingBytes - bytes)
  }

  const chunk = (
    donor: NodeId,
    meta: SnapshotMeta,
    offset: number,
    signal: AbortSignal,
  ): Promise<Uint8Array> => {
    const bytes = Math.min(limits.snapshotChunkBytes, fitting, meta.sizeBytes - offset)
    const request = encodeRequest({ group, id: meta.id, offset, bytes })
    return context
      .inWindow(donor, signal, () =>
        context.calls.call(donor, SNAPSHOT_SERVICE, request, {
          timeoutMs: chunkTimeoutMs(bytes),
          signal,
        }),
      )
      .then((body) => {
        if (body.length === bytes) return body
        throw new QuorateError(
          'SNAPSHOT_UNAVAILABLE',
          `${donor} gave ${body.length} of ${bytes} bytes`,
        )
      })
  }

  /** Pulls from one donor until all is there or it fails. */
  const pull = async (
    donor: NodeId,
    meta: SnapshotMeta,
    writer: SnapshotWriter,
    signal: AbortSignal,
  ): Promise<void> => {
    let next =
      writer.offset < meta.sizeBytes ? chunk(donor, meta, writer.offset, signal) : undefined
    while (next !== undefined) {
      const body = await next
      const after = writer.offset + body.length
      // The next chunk travels while this one is written.
      next = after < meta.sizeBytes ? chunk(donor, meta, after, signal) : undefined
      next?.catch(ignore)
      await writer.write(body)
      onWritten(body.length)
    }
  }

  /** Reads the state at a checkpoint from its donor. The result has the checkpoint's position and another id. */
  const stream = async (
    { donor, sizeBytes }: OfferedStream,
    { id, index, epoch, membership }: SnapshotMeta,
    signal: AbortSignal,
  ): Promise<SnapshotMeta> => {
    const bytes = Math.min(limits.snapshotChunkBytes, fitting)
    const options = { timeoutMs: chunkTimeoutMs(bytes), signal }
    const read = async (offset: number): Promise<Uint8Array> => {
      const request = encodeRequest({ group, id, offset, bytes })
      const call = (): Promise<Uint8Array> =>
        context.calls.call(donor, STREAM_SERVICE, request, options)
      for (let round = 0; ; round++) {
        try {
          return await context.inWindow(donor, signal, call)
        } catch (error) {
          const isOver = signal.aborted || isQuorateError(error, 'SNAPSHOT_UNAVAILABLE')
          if (isOver || round === ROUNDS_MAX) throw error
          await sleep(clock, backoffMs(round, 100, 3_200), signal)
        }
      }
    }
    begin(sizeBytes, 0)
    const writer = await context.log.snapshotWriter({ index, epoch, membership })
    try {
      return await receiveStream(writer, bytes, read, onWritten)
    } finally {
      await writer.close()
    }
  }

  /** A group without a leader may need this replica, whose core takes no other offer, and in a refill does not lead, until the fetch ends. */
  const holdsUpGroup = async (meta: SnapshotMeta, signal: AbortSignal): Promise<boolean> => {
    const donor = wish?.from[0]
    if (donor === undefined || context.reachable(donor)) return false
    // A removed voter reaches no leader either.
    const own = context.membership()
    const { voters } = own.version > meta.membership.version ? own : meta.membership
    return isLeaderless(context, voters, signal)
  }

  const fetch = async (
    meta: SnapshotMeta,
    signal: AbortSignal,
    onError: (error: unknown, offset: number) => void,
  ): Promise<boolean | OfferedStream> => {
    const writer = await context.log.snapshotWriter(meta)
    let keep = true
    try {
      begin(meta.sizeBytes, writer.offset)
      for (let round = 0; round < ROUNDS_MAX && !signal.aborted; round++) {
        const before = writer.offset
        // A request for a checkpoint makes the donor write a full snapshot: one donor is enough.
        const from = wish?.from.slice(0, isCheckpoint(meta.id) ? 1 : undefined) ?? []
        let gone = false
        for (const donor of from) {
          try {
            await pull(donor, meta, writer, signal)
            keep = false
            await writer.finish()
            return true
          } catch (error) {
            if (signal.aborted || !keep) throw error
            const sizeBytes = offeredBytes(error)
            if (sizeBytes !== undefined) return { donor, sizeBytes }
            onError(error, writer.offset)
            if (donor === from[0]) gone = isQuorateError(error, 'SNAPSHOT_UNAVAILABLE')
            logger.info({ group, donor, error }, 'a snapshot transfer was interrupted')
          }
        }
        if (writer.offset > before) round = 0
        // Another snapshot is fetched only after this request has ended. So it ends if the host that
        // offered this one has a newer one now, or is unreachable while the group has no leader.
        else if (gone || (await holdsUpGroup(meta, signal))) return false
        const firstMs = 100 + random.below(100)
        await sleep(clock, backoffMs(round, firstMs, 32 * firstMs), signal)
      }
      return false
    } finally {
      await writer.close({ keep })
    }
  }

  const run = async (meta: SnapshotMeta, signal: AbortSignal): Promise<void> => {
    const started = clock.now()
    let fetched = false
    let stored = meta
    let isFull = false
    let until = 0
    let fullAt = -1
    const onError = (error: unknown, offset: number): void => {
      isFull ||= isQuorateError(error, 'NO_SPACE')
      // Only a longer part proves that there was room: a disk may refuse writes without `spaceLow`.
      if (isFull && offset > fullAt) {
        fullAt = offset
        until = clock.now() + FULL_WAIT_MS
      }
    }
    // After a few failures the core suspects the snapshot, and has its leader take another.
    do {
      if (isFull) await sleep(clock, FULL_RETRY_MS, signal)
      // The disk is still full if the donor has dropped this snapshot: it would write the next one in vain.
      isFull &&= !signal.aborted && context.storage.spaceLow
      try {
        fetched = await context.exclusive(async () => {
          try {
            const outcome = !signal.aborted && (await fetch(meta, signal, onError))
            if (typeof outcome === 'object') stored = await stream(outcome, meta, signal)
            return outcome !== false
          } finally {
            context.space.fetchingBytes = 0
            progress = undefined
          }
        })
      } catch (error) {
        onError(error, 0)
        if (!signal.aborted) logger.warn({ group, error }, 'a snapshot could not be fetched')
      }
    } while (isFull && !fetched && clock.now() < until)
    // No further offer may come, and the logs of all groups need the room that its part takes.
    if (isFull && !fetched && !signal.aborted) {
      await context
        .exclusive(async () => (await context.log.snapshotWriter(meta)).close())
        .catch(ignore)
    }
    if (running?.abort.signal === signal) running = undefined
    if (signal.aborted) {
      if (fetched) context.onUnwanted(stored)
    } else if (fetched) {
      context.meters.snapshotSecondsFetched.record((clock.now() - started) / 1_000)
      context.onFetched(stored)
    } else context.onFailed(meta)
  }

  return {
    progress: () => progress,
    want(next) {
      wish = next
      if (running?.id === next.snapshot.id) return
      running?.abort.abort()
      const abort = new AbortController()
      running = { abort, id: next.snapshot.id, done: run(next.snapshot, abort.signal) }
    },
    async close() {
      running?.abort.abort()
      await running?.done
    },
  }
}
