// Data directories of the first release, each from one host of a cluster. They must open with the content that this
// release reported.
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { brotliDecompressSync } from 'node:zlib'
import { crc32c, noMetrics, silentLogger, systemClock } from '@quorate/core'
import type { DurableState } from '@quorate/core'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { fsStorage, verifyStore } from '@quorate/storage-fs'

const RELEASED = join(import.meta.dirname, '../released')

/** What the release read: each group's algorithm, log and snapshot, and a checksum over all its bytes. */
const CONTENT: Readonly<Record<string, readonly string[]>> = {
  'raft-killed': [
    'kv-0 raft 1-751 - 1d3cbe20',
    'kv-1 raft 1-739 - 8ca20fb0',
    'kv-2 raft 1-795 - 6ad9feb2',
    'kv-3 raft 1-734 - aa298ea5',
    'kv-map raft 1-1 1-2-128-7167dca9 af102ed5',
  ],
  'paxos-closed': [
    'kv-0 paxos 1-749 - cf6ff034',
    'kv-1 paxos 1-738 - 3864124a',
    'kv-2 paxos 1-794 - 9b13650e',
    'kv-3 paxos 1-733 - d814475e',
    'kv-map paxos 1-0 - 62d678be',
  ],
}

interface StoredFile {
  readonly bytes: number
  /** Its bytes as code units, without the zeros at the end. */
  readonly content: string
}

let directory: string
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'quorate-released-'))))
afterEach(() => rmSync(directory, { recursive: true, force: true }))

function unpack(name: string): void {
  const packed = readFileSync(join(RELEASED, `${name}.json.br`))
  const files = JSON.parse(String(brotliDecompressSync(packed))) as Record<string, StoredFile>
  for (const [file, { bytes, content }] of Object.entries(files)) {
    const path = join(directory, file)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content, 'latin1')
    truncateSync(path, bytes)
  }
}

function checksum({ hardState, tail }: DurableState): string {
  let crc = crc32c(hardState ?? new Uint8Array(0))
  for (const { index, epoch, kind, payload } of tail)
    crc = crc32c(payload, crc32c(new TextEncoder().encode(`${index} ${epoch} ${kind}`), crc))
  return crc.toString(16)
}

async function contentOf(): Promise<readonly string[]> {
  const context = { clock: systemClock(), logger: silentLogger, metrics: noMetrics }
  const storage = fsStorage(directory, { ballastBytes: 0 })
  await storage.open({ cluster: 'playground', host: 'a', ...context })
  const lines: string[] = []
  for (const { id, algorithm } of storage.groups()) {
    const state = await storage.group(id, algorithm).load()
    const { firstIndex, lastIndex, snapshot } = state
    const range = `${firstIndex}-${lastIndex}`
    lines.push(`${id} ${algorithm.name} ${range} ${snapshot?.id ?? '-'} ${checksum(state)}`)
  }
  await storage.close()
  return lines
}

describe.each(readdirSync(RELEASED).map((name) => name.replace('.json.br', '')))(
  'the data directory "%s" from an earlier release',
  (name) => {
    it('opens with the content that the release wrote', async () => {
      unpack(name)
      expect((await verifyStore(directory)).findings).toEqual([])
      expect(await contentOf()).toEqual(CONTENT[name])
      expect(await contentOf()).toEqual(CONTENT[name])
    })
  },
)
