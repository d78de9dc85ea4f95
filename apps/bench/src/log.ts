// Durable appends of a new and a grown storage-fs, beside two other stores and a bare loop of writev and fdatasync.
// Each waits for one batch before it writes the next. Then how fast a log is recovered.
//
//   bench log [--rounds 7] [--seconds 0.5] [--recovery-megabytes 256] [--dir DIRECTORY]
import {
  closeSync,
  fdatasyncSync,
  mkdtempSync,
  openSync,
  rmSync,
  writeSync,
  writevSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { noMetrics, silentLogger, systemClock } from '@quorate/core'
import type { Entry, StorageContext } from '@quorate/core'
import { fsStorage } from '@quorate/storage-fs'
import { median, record, round } from './record.ts'
import { alternate, ratio } from './slices.ts'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '0.5' },
    'recovery-megabytes': { type: 'string', default: '256' },
    dir: { type: 'string', default: tmpdir() },
  },
})
const PAYLOAD = new Uint8Array(256).fill(7)
const BATCHES = [1, 16, 256] as const
const ROUNDS = Number(values.rounds)
const SECONDS = Number(values.seconds)
const RECOVERY_BYTES = Number(values['recovery-megabytes']) * 1e6
const SETTLE_MS = 200
const context: StorageContext = {
  cluster: 'bench',
  host: 'a',
  clock: systemClock(),
  logger: silentLogger,
  metrics: noMetrics,
}
const algorithm = { name: 'raft', format: 1 }
const directories: string[] = []

function temporary(): string {
  const made = mkdtempSync(join(values.dir, 'quorate-bench-'))
  directories.push(made)
  return made
}

/** Calls `batch` again and again for the time given; records per second. */
async function rate(size: number, batch: () => Promise<void> | void): Promise<number> {
  const start = performance.now()
  let count = 0
  while (performance.now() - start < SECONDS * 1000) {
    await batch()
    count += size
  }
  return (count / (performance.now() - start)) * 1000
}

/** What the log writes for one record: its share of a frame, a record's header, and the payload. */
const RECORD_BYTES = 48 + 32 + PAYLOAD.length
const SEGMENT_BYTES = 32 * 2 ** 20
const ZEROS = new Uint8Array(2 ** 20)

/** A file filled with zeros, durable. */
function filled(bytes: number): number {
  const fd = openSync(join(temporary(), 'log'), 'w')
  for (let at = 0; at < bytes; at += ZEROS.length) writeSync(fd, ZEROS, 0, ZEROS.length, at)
  fdatasyncSync(fd)
  return fd
}

/**
 * Writes each batch with one writev and one fdatasync, and blocks meanwhile: the limit of a single writer. Like the log,
 * it fills each segment with zeros first, so that no write changes the size of a file.
 */
async function bare(size: number): Promise<number> {
  let fd = filled(SEGMENT_BYTES)
  const buffers = Array.from({ length: size }, () => new Uint8Array(RECORD_BYTES).fill(7))
  let position = 0
  const result = await rate(size, () => {
    if (position + size * RECORD_BYTES > SEGMENT_BYTES) {
      position = 0
      closeSync(fd)
      fd = filled(SEGMENT_BYTES)
    }
    position += writevSync(fd, buffers, position)
    fdatasyncSync(fd)
  })
  closeSync(fd)
  return result
}

interface Log {
  append(size: number): Promise<void>
  close(): Promise<void>
}

async function openLog(directory: string): Promise<Log> {
  const storage = fsStorage(directory)
  await storage.open(context)
  const log = storage.group('g', algorithm)
  let [index, seq] = [0, 0]
  return {
    append(size) {
      const append: Entry[] = []
      for (let count = 0; count < size; count++) {
        append.push({ index: ++index, epoch: 1, kind: 'command', payload: PAYLOAD })
      }
      return log.write({ seq: ++seq, append })
    },
    close: () => storage.close(),
  }
}

/** A new store starts with segments of 1 MiB. While they grow, it writes several times as many zeros as entries. */
async function fresh(size: number): Promise<number> {
  const log = await openLog(temporary())
  const result = await rate(size, () => log.append(size))
  await log.close()
  return result
}

/** One store for all slices, whose segments have reached their full size. */
async function growLog(directory: string): Promise<Log> {
  const log = await openLog(directory)
  for (let bytes = 0; bytes < 2 * SEGMENT_BYTES; bytes += 1024 * PAYLOAD.length)
    await log.append(1024)
  return log
}

async function level(size: number): Promise<number> {
  const { ClassicLevel } = await import('classic-level')
  const db = new ClassicLevel<string, Uint8Array>(temporary(), { valueEncoding: 'view' })
  await db.open()
  let index = 0
  const result = await rate(size, async () => {
    const writes: { type: 'put'; key: string; value: Uint8Array }[] = []
    for (let count = 0; count < size; count++) {
      writes.push({ type: 'put', key: String(++index).padStart(12, '0'), value: PAYLOAD })
    }
    await db.batch(writes, { sync: true })
  })
  await db.close()
  return result
}

async function lmdb(size: number): Promise<number> {
  const { open } = await import('lmdb')
  const db = open<Uint8Array, number>({
    path: temporary(),
    encoding: 'binary',
    keyEncoding: 'uint32',
  })
  let index = 0
  const result = await rate(size, async () => {
    const writes: Promise<boolean>[] = []
    for (let count = 0; count < size; count++) writes.push(db.put(++index, PAYLOAD))
    await Promise.all(writes)
    await db.flushed
  })
  await db.close()
  return result
}

/** How long a log of so many bytes takes to open, the page cache warm. */
async function recovery(): Promise<{
  readonly bytes: number
  readonly seconds: number
  readonly entries: number
}> {
  const directory = temporary()
  const storage = fsStorage(directory)
  await storage.open(context)
  const log = storage.group('g', algorithm)
  const payload = new Uint8Array(4096).fill(3)
  let index = 0
  for (let written = 0; written < RECOVERY_BYTES;) {
    const writes: Promise<void>[] = []
    for (let count = 0; count < 256; count++) {
      index++
      writes.push(
        log.write({ seq: index, append: [{ index, epoch: 1, kind: 'command', payload }] }),
      )
      written += payload.length + 80
    }
    await Promise.all(writes)
  }
  await storage.close()
  const again = fsStorage(directory)
  const start = performance.now()
  await again.open(context)
  const seconds = (performance.now() - start) / 1000
  const bytes = again.recovery?.scannedBytes ?? 0
  await again.close()
  return { bytes, seconds, entries: index }
}

function removeDirectories(): void {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true })
}

async function compare(batch: number, log: Log): Promise<object[]> {
  const grown = async (size: number): Promise<number> => {
    const result = await rate(size, () => log.append(size))
    // The next segment may still be filled in the background, which must not slow a peer's slice.
    await sleep(SETTLE_MS)
    return result
  }
  const sides = [grown, fresh, level, lmdb, bare]
  for (const warmUp of sides) await warmUp(batch)
  const [ofGrown = [], ofFresh = [], ...peers] = await alternate(sides, ROUNDS, async (run) => ({
    rate: await run(batch),
  }))
  removeDirectories()
  return Object.entries({ grown: ofGrown, new: ofFresh }).map(([store, own]) => {
    const [toLevel, toLmdb, toBare] = peers.map((peer) => ratio(own, peer, 'rate'))
    const entriesPerSecond = round(median(own.map((slice) => slice.rate)))
    return { batch, store, entriesPerSecond, toLevel, toLmdb, toBare }
  })
}

const grownDirectory = mkdtempSync(join(values.dir, 'quorate-bench-'))
try {
  const results: object[] = []
  const log = await growLog(grownDirectory)
  for (const batch of BATCHES) results.push(...(await compare(batch, log)))
  await log.close()
  console.table(results)
  const recovered = await recovery()
  console.log(`recovery of ${recovered.bytes} bytes: ${recovered.seconds.toFixed(2)} s`)
  record('log', { payloadBytes: PAYLOAD.length, rounds: ROUNDS, results, recovery: recovered })
} finally {
  directories.push(grownDirectory)
  removeDirectories()
}
