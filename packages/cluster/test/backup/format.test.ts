// The backup container: records survive any paging, and damaged or random input gets a typed error.
import { ByteWriter, crc32c, createRandom, isQuorateError } from '@quorate/core'
import { expect, test, vi } from 'vitest'
import { deflated, inflated } from '../../src/backup/deflate.ts'
import {
  BackupJob,
  BackupWriter,
  restoreBackup,
  verifyBackup,
  writeBackup,
} from '../../src/internal.ts'
import { pagesOf, recordsOf } from '../../src/backup/records.ts'
import type { BackupSection } from '../../src/index.ts'

const SEED = Number(process.env['SOAK_SEED'] ?? 1)

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return all
}

function section(records: Uint8Array[]): BackupSection {
  return {
    name: 'notes',
    async *export() {
      yield* records
      return { counts: { notes: records.length } }
    },
    check: () => Promise.resolve(),
    import: async (source) => void records.push(...(await collect(source))),
  }
}

function sample(
  compress: boolean,
  required: string[] = [],
  skip: string[] = [],
): Promise<Uint8Array[]> {
  const sections = [section([Uint8Array.of(1, 2, 3), new Uint8Array(40)])]
  const origin = { cluster: 'c', store: 's', shards: 0 }
  return collect(writeBackup({ origin, sections, required }, new BackupJob({ compress, skip })))
}

/** Resolves with the code of the error, or `restored`. */
async function restore(chunks: readonly Uint8Array[], into: Uint8Array[] = []): Promise<unknown> {
  const job = new BackupJob({})
  async function* source(): AsyncGenerator<Uint8Array> {
    yield* chunks
  }
  try {
    await restoreBackup({ sections: [section(into)] }, source, await verifyBackup(source, job), job)
    return 'restored'
  } catch (error) {
    return isQuorateError(error) ? error.code : error
  }
}

test(`records keep their boundaries with any page size (SOAK_SEED=${SEED})`, async () => {
  const random = createRandom(SEED)
  for (let pageBytes = 1; pageBytes < 60; pageBytes++) {
    const records = Array.from({ length: random.below(8) }, () =>
      Uint8Array.from({ length: random.below(3) * random.below(50) }, () => random.below(256)),
    )
    expect(await collect(recordsOf(pagesOf(records, pageBytes)))).toEqual(records)
  }
})

test('a flipped bit or a cut at any byte is refused before the first import', async () => {
  const file = Buffer.concat(await sample(true))
  const written: Uint8Array[] = []
  for (const [at, byte] of file.entries()) {
    for (const bytes of [file.with(at, byte ^ (1 << (at % 8))), file.subarray(0, at)]) {
      expect(await restore([bytes], written), `byte ${at}`).toBe('STORAGE_CORRUPT')
    }
  }
  expect(written).toEqual([])
  expect([await restore([file], written), written.length]).toEqual(['restored', 2])
})

test.each([true, false])(
  `random blocks with valid checksums give typed errors (compress: %s, SOAK_SEED=${SEED})`,
  async (compress) => {
    const random = createRandom(SEED)
    const [first = new Uint8Array(0), ...rest] = await sample(compress)
    const signature = first.subarray(0, 8)
    const outcomes = new Set<unknown>()
    for (let round = 0; round < 600; round++) {
      let crc = crc32c(signature)
      const blocks = [first.subarray(8), ...rest].flatMap((block) => {
        const content = [...block.subarray(5, -4)]
        const change = random.below(16)
        if (change === 0) return []
        if (change < 4)
          content.splice(random.below(content.length + 1), random.below(3), random.below(256))
        const writer = new ByteWriter()
        writer.uint8(change === 4 ? random.below(9) : (block[0] as number))
        writer.uint32(content.length)
        writer.raw(Uint8Array.from(content))
        crc = crc32c(writer.view(), crc)
        writer.uint32(crc)
        return [writer.finish()]
      })
      outcomes.add(await restore([signature, ...blocks]))
    }
    for (const rare of ['NOT_SUPPORTED', 'STORAGE_VERSION_MISMATCH']) outcomes.delete(rare)
    expect(outcomes).toEqual(new Set(['restored', 'STORAGE_CORRUPT']))
  },
)

/** Starts a call as a browser would. */
function withoutZlib<T>(call: () => T): T {
  const modules = vi.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined)
  try {
    return call()
  } finally {
    modules.mockRestore()
  }
}

test.each([99, 101])('a block of 100 bytes that declares %d is refused', async (size) => {
  const packed = await deflated(new Uint8Array(100))
  const refusal = { code: 'STORAGE_CORRUPT' }
  await expect(inflated(packed, size)).rejects.toMatchObject(refusal)
  await expect(withoutZlib(() => inflated(packed, size))).rejects.toMatchObject(refusal)
})

test('runtimes with and without zlib read the blocks of each other', async () => {
  const random = createRandom(SEED)
  const bytes = Uint8Array.from({ length: 20_000 }, () => random.below(16))
  const [ofNode, ofBrowser] = [await deflated(bytes), await withoutZlib(() => deflated(bytes))]
  expect(ofNode.length).toBeLessThan(0.75 * bytes.length)
  expect(await inflated(ofBrowser, bytes.length)).toEqual(bytes)
  expect(await withoutZlib(() => inflated(ofNode, bytes.length))).toEqual(bytes)
})

test('a backup fails for a service without a section, unless the service is skipped by name', async () => {
  await expect(sample(false, ['queue'])).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await expect(sample(false, ['queue'], ['qeue'])).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  })
  expect(await restore(await sample(false, ['queue'], ['queue']))).toBe('restored')
})

test.each([
  ['notes', 'restored'],
  ['other', 'STORAGE_CORRUPT'],
])('an unfinished section %s before the section notes: %s', async (name, outcome) => {
  const writer = new BackupWriter()
  const blocks = [
    writer.start({ cluster: 'c', store: 's', shards: 0 }),
    writer.section(name),
    writer.section('notes'),
    writer.summary({ counts: {} }),
    writer.numbers('complete', 0, 0),
  ]
  expect(await restore(blocks)).toBe(outcome)
})
